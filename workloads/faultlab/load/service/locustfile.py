"""The locustfile of a load on a service: it offers Locust the classes of the user's own file."""

import gc
import math
import os
import random
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec
from gevent import getcurrent
from locust import events
from locust.argument_parser import get_parser
from locust.env import Environment
from locust.runners import WorkerRunner
from locust.util.load_locustfile import is_shape_class, is_user_class

from faultlab.contract.audits import TIMEOUT_VARIABLE, read_audit_timeout_s
from faultlab.contract.load import LoadConfig, LoadStatus
from faultlab.contract.locustfile.left_behind import append_misses
from faultlab.contract.locustfile.variables import FURTHER_FILES_VARIABLE
from faultlab.load.coordinator import Coordinator
from faultlab.load.routes import add_routes
from faultlab.load.service import (
    dead_peers,
    default_users,
    exceptions,
    hooks,
    keep_alive,
    own_file,
    own_settings,
    pytest_style,
    reconnecting,
    response_times,
    secret_arguments,
    tls,
)
from faultlab.load.service.connection_probe import ConnectionProbe
from faultlab.load.service.ending import LoadEnding
from faultlab.load.service.errors import LocustfileError, UserCode
from faultlab.load.service.settings import build_host, list_members
from faultlab.load.service.user_classes import UserClassTracker
from faultlab.load.service.user_log import UserLog, merge_reports
from faultlab.load.service.worker import ServiceWorker
from faultlab.load.worker_settings import WorkerSettings
from faultlab.masking.load import SECRETS, mask_pages

CONFIG = msgspec.json.decode(Path(os.environ["FAULTLAB_LOAD_CONFIG"]).read_bytes(), type=LoadConfig)
START_NS = int(os.environ["FAULTLAB_LOAD_START_NS"])
SOURCE = (
    UserCode(Path(default_users.__file__), Path(default_users.__file__).parent)
    if CONFIG.locustfile is None
    else own_file.locate_working_copy(CONFIG.locustfile, Path(CONFIG.data_dir))
)
LOG = UserLog(SOURCE, lambda: coordinator.read_history_clock())
AUDIT_TIMEOUT_S = read_audit_timeout_s({} if CONFIG.locustfile is None else CONFIG.locustfile.env)
ENDING = LoadEnding(LOG, AUDIT_TIMEOUT_S)
USER_CLASSES = UserClassTracker()
PROBE = ConnectionProbe(CONFIG, START_NS)
YOUNG_OBJECTS = 20_000
"""New objects between garbage collections. At Python's 700 most are those of open requests, and survive."""


def _create_worker(number: int) -> ServiceWorker:
    """Returns this process's worker, after seeding Python's global random generator for it."""
    random.seed(f"{CONFIG.seed}/{number}")  # Locust draws tasks and wait times from this generator.
    return ServiceWorker(CONFIG, LOG, ENDING, number=number, start_ns=START_NS)


class _ServiceCoordinator(Coordinator[ServiceWorker]):
    def status(self) -> LoadStatus:
        """Returns the load's status with a masked message, the ignored settings, and whether it may audit."""
        status = super().status()
        message = status.message
        worker_reports = [report.users for report in self.roster.list_reports() if report.users]
        if status.phase == "failed":
            message = append_misses(message, merge_reports([LOG.report(), *worker_reports]).misses)
        return msgspec.structs.replace(
            status,
            message=SECRETS.mask(message),
            set_aside=own_settings.get_ignored_names(),
            secret_settings=None if CONFIG.locustfile is None else SECRETS.declared,
            may_audit=LOG.may_audit() or any(report.may_audit for report in worker_reports),
        )

    def finish(self) -> None:
        """Finishes the load. A master also runs the file's listeners, after those of its workers."""
        super().finish()
        if self.worker is None:
            # The master's listeners may sum up what those of the workers have sent.
            ENDING.conclude(
                lambda: all(phase in ("finished", "failed") for phase in self._list_worker_phases())
            )

    def history(self) -> Iterator[bytes]:
        """Returns the history's chunks, after noting how many users it takes to run every user class."""
        LOG.needed_users = USER_CLASSES.needed_users()
        return super().history()

    def _iter_extra_events(self) -> Iterator[bytes]:
        """Returns the connection probe's lines for the history."""
        return PROBE.history()

    def _drain(self) -> None:
        """Stops the connection probe, and then stops starting operations."""
        PROBE.stop()
        super()._drain()

    def _follow(self, settings: WorkerSettings) -> None:
        """Follows the master's settings, which also say when the file's audits may begin."""
        ENDING.all_have_drained = settings.all_drained
        super()._follow(settings)

    def _combine_phases(self, phases: list[str]) -> Any:
        """Returns the whole load's phase, which stays "finishing" until the file's listeners are over."""
        phase = super()._combine_phases(phases)
        return "finishing" if phase == "finished" and not ENDING.is_over else phase


coordinator: _ServiceCoordinator = _ServiceCoordinator(CONFIG, START_NS, _create_worker, LOG)


@events.init.add_listener
def _on_init(environment: Environment, **_: Any) -> None:
    """Attaches the coordinator, the hooks, the connection probe and the routes when Locust starts."""
    if CONFIG.locustfile is not None:
        SECRETS.learn_options(get_parser()._actions, vars(environment.parsed_options))
    coordinator.attach(environment)
    on_exception = coordinator.worker.on_user_exception if coordinator.worker else LOG.record_exception
    exceptions.watch_exceptions(
        environment, SOURCE, lambda error: ENDING.record_exception(error) or on_exception(error)
    )
    exceptions.watch_runner(environment.runner, SOURCE, coordinator.fail)
    if coordinator.worker is not None:
        hooks.install(coordinator.worker, environment)
        gc.freeze()  # Everything is imported by now, and need not be scanned again.
        gc.set_threshold(YOUNG_OBJECTS)
        keep_alive.install()
        if CONFIG.reconnect_every_ms is not None:
            reconnecting.install(CONFIG.reconnect_every_ms, CONFIG.processes)
    if not isinstance(environment.runner, WorkerRunner):
        PROBE.start()
    # Without a page Locust ends the process by itself, with the file's listeners and its exit code.
    if CONFIG.locustfile is not None and not environment.parsed_options.headless:
        ENDING.attach(environment, lambda: coordinator.phase == "finishing")
        USER_CLASSES.attach(environment)
    add_routes(coordinator, CONFIG, environment)
    if environment.web_ui is not None:
        mask_pages(environment.web_ui.app)


@events.quitting.add_listener
def _on_quitting(environment: Environment, **_: Any) -> None:
    """Finishes a headless load when Locust's run ends, since nobody can post to /faultlab/finish."""
    if coordinator.worker and environment.parsed_options and environment.parsed_options.headless:
        coordinator.finish()


def _take_turn() -> bool:
    """Waits until the current user's next request is due. Returns False if there is no schedule."""
    assert coordinator.worker is not None, "users run in workers"
    return coordinator.worker.wait_for_schedule()


def _request_failed() -> bool:
    """Returns whether the latest request of the current user's task failed."""
    assert coordinator.worker is not None, "users run in workers"
    return coordinator.worker.get_user(getcurrent()).after == "failure"


def _import_classes(source: UserCode, python_path: str) -> dict[str, Any]:
    """Returns a file's user and shape classes by name. Pytest-style tests get generated user classes."""
    names = own_file.import_globals(source, python_path)
    users = {name: value for name, value in names.items() if is_user_class(value)}
    if not users and any(name.startswith(("test", "Test")) for name in names):
        users = pytest_style.create_user_classes(source, _request_failed)
    return users | {name: value for name, value in names.items() if is_shape_class(value)}


def _load_classes() -> dict[str, Any]:
    """Imports the user's files, and returns their user and shape classes by name; without a file, the default
    user class. Raises `LocustfileError`, for example if there is no user class.
    """
    if CONFIG.locustfile is None:
        user = default_users.create_default_user_class(CONFIG, _take_turn)
        return {user.__name__: user}
    own_settings.set_variables(CONFIG.locustfile, build_host(CONFIG), list_members(CONFIG))
    dead_peers.install(CONFIG.timeouts.longest_ms)
    response_times.watch_sleeps()
    os.environ[TIMEOUT_VARIABLE] = str(math.ceil(AUDIT_TIMEOUT_S))
    classes: dict[str, Any] = {}
    for path in (SOURCE.file.name, *CONFIG.locustfile.env.get(FURTHER_FILES_VARIABLE, "").splitlines()):
        source = UserCode(Path(os.path.normpath(SOURCE.file.parent / path)), SOURCE.root)
        for name, value in _import_classes(source, CONFIG.locustfile.env.get("PYTHONPATH", "")).items():
            if classes.setdefault(name, value) is not value:
                raise LocustfileError(
                    f"{path} and an earlier Locust file each have a class {name}: rename one"
                )
    shapes = [name for name, value in classes.items() if is_shape_class(value)]
    own_settings.remove_lab_variables(build_host(CONFIG))
    events.init_command_line_parser.add_listener(secret_arguments.take_from_secrets)
    if len(classes) == len(shapes):
        raise LocustfileError(
            f"{SOURCE.file.name} has no user class: write one such as `class Visitor(HttpUser)` with a @task"
        )
    if shapes and CONFIG.shape is not None:
        raise LocustfileError(f"{SOURCE.file.name} has the LoadTestShape {shapes[0]}: leave spec.shape out")
    return classes


if CONFIG.ca_file is not None:
    tls.trust_ca(build_host(CONFIG), CONFIG.ca_file, CONFIG.server_name)
if CONFIG.locustfile is not None and CONFIG.locustfile.left_behind:
    LOG.misses = own_file.watch_files(CONFIG.locustfile.left_behind, SOURCE).misses
try:
    _CLASSES = _load_classes()
except LocustfileError as error:
    raise LocustfileError(append_misses(str(error), LOG.misses())) from error
# Locust looks for classes among this module's globals, and settings such as LOCUST_USER_CLASSES name them.
# The prefix keeps one from replacing a global of ours.
globals().update({f"own.{name}" if name in globals() else name: cls for name, cls in _CLASSES.items()})
