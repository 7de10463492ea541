"""Calls the operator through the API server; `operator_route` chooses between its proxy and a port-forward.

Its pod is found by label and must be Running, Ready and not terminating. It may be replaced at any time (a
rollout, an eviction, a kill): after every failure it is looked up again.
"""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

import httpx

from faultlab.contract.web_ui import TOKEN_HEADER, TOKEN_SECRET
from faultlab_chaos.contract.version import describe_mismatch
from faultlab_cli.cluster.kube import ApiError, Document, Kube, Unreachable
from faultlab_cli.cluster.operator_route import CLI_HEADERS as CLI_HEADERS
from faultlab_cli.cluster.operator_route import PORT as PORT
from faultlab_cli.cluster.operator_route import OperatorRoute
from faultlab_cli.cluster.refusals import INSTALL_ADVICE
from faultlab_cli.errors import CliError
from faultlab_cli.options import DEFAULT_LAB_NAMESPACE
from faultlab_operator.common.readiness import is_pod_ready
from faultlab_operator.kube.shared_key import extract_key_text

NAME = "faultlab-operator"
SELECTOR = f"app.kubernetes.io/name={NAME}"
REQUEST_TIMEOUT_S = 5.0
RETRY_INTERVAL_S = 0.25
INITIAL_RETRY_INTERVAL_S = 0.05
"""The interval at the beginning of a wait: the operator of a new embedded world is about to be ready."""
READY_TIMEOUT_S = 180.0
"""How long to wait for an operator that is starting. On a busy machine it can need over a minute."""
ANNOUNCE_WAIT_AFTER_S = 3.0
"""A wait for the operator is only reported once it has lasted this long."""
FETCH_SILENCE_S = 60.0
"""How long a download may make no progress. It is longer than a rollout takes to replace the operator."""
FETCH_TIMEOUT = httpx.Timeout(10.0, connect=5.0)
RANGE_NOT_SATISFIABLE = 416
PERMANENT_WAITING_REASONS = frozenset(
    {"ErrImagePull", "ImagePullBackOff", "InvalidImageName", "CreateContainerConfigError"}
)
"""The reasons for which a container waits that do not go away by themselves."""


class OperatorUnavailable(CliError):
    """No operator responds at the moment. The message says what its pods are doing.

    Another attempt may succeed. If none does, `OperatorPod.await_ready` suggests a remedy.
    """


@dataclass(frozen=True)
class _Observation:
    """The current state of the operator's pods."""

    ready_pod: str | None
    """The name of a pod that can take requests, or None."""
    state: str = ""
    """Describes the problem if no operator is available."""
    advice: str = ""
    """The suggested remedy."""
    is_permanent: bool = False
    """Whether waiting will not solve the problem."""
    namespaces: tuple[str, ...] = field(default=())
    """The namespaces that the operator serves; empty means all."""


class _PartialDownload:
    """A partially downloaded file next to its destination, and the version (ETag) that it belongs to."""

    def __init__(self, target: Path) -> None:
        self.file = target.with_name(f".{target.name}.part")
        self.discard()

    def discard(self) -> None:
        """Deletes the partial file and forgets its ETag."""
        self._tag = ""
        self.file.unlink(missing_ok=True)

    def get_size(self) -> int:
        """Returns the number of bytes downloaded so far, or 0 if the file does not exist."""
        return self.file.stat().st_size if self.file.exists() else 0

    def build_resume_headers(self) -> dict[str, str]:
        """Returns the request headers that resume the download if the file's version is unchanged.

        They rule out compression, because a compressed response cannot be resumed.
        """
        request_headers = {"Accept-Encoding": "identity"}
        if self._tag and (size := self.get_size()):
            request_headers |= {"Range": f"bytes={size}-", "If-Range": self._tag}
        return request_headers

    def write_response(self, response: httpx.Response) -> None:
        """Appends the response's body to the file. Starts over unless it continues the same version."""
        tag = str(response.headers.get("ETag", ""))
        if response.status_code != httpx.codes.PARTIAL_CONTENT or tag != self._tag:
            self.discard()
        self._tag = tag
        with self.file.open("ab") as file:
            for chunk in response.iter_bytes():
                file.write(chunk)


class OperatorPod:
    """A client for the operator of one lab. It sends the lab's token, which the user must be able to read."""

    def __init__(self, kube: Kube, lab_namespace: str = DEFAULT_LAB_NAMESPACE) -> None:
        self._kube = kube
        self.lab_namespace = lab_namespace
        self._pod: str | None = None
        self._route: OperatorRoute | None = None
        self._headers = CLI_HEADERS

    @property
    def options(self) -> str:
        """See `Kube.options`."""
        return self._kube.options

    def close(self) -> None:
        """Ends the port-forward, if there is one. Otherwise it ends with the process."""
        if self._route is not None:
            self._route.close()
            self._route = None

    def check_not_ended(self) -> None:
        """Raises CliError if the operator's whole cluster has ended, so that waiting for it is pointless."""
        if self._kube.has_ended():
            raise CliError(f"{self._kube.origin} has ended")

    def get(self, path: str, timeout_s: float = REQUEST_TIMEOUT_S) -> httpx.Response:
        """Sends a GET request to the operator's port.

        Raises OperatorUnavailable if no operator responds. Raises ApiError if the operator itself refuses the
        request (such as with 404), or a permission is missing.
        """
        route = self._find_route()
        with self._translate_errors(route):
            response = route.client.request(
                "GET", route.build_path(path), headers=self._headers, timeout=timeout_s
            )
            route.problem = ""
            return response

    @contextmanager
    def stream(
        self, path: str, *, headers: dict[str, str], timeout: httpx.Timeout
    ) -> Iterator[httpx.Response]:
        """Yields a streaming response, like `Kube.stream`.

        Raises the errors of `get`, also while it is read.
        """
        route = self._find_route()
        with (
            self._translate_errors(route),
            route.client.stream(
                route.build_path(path), headers=self._headers | headers, timeout=timeout
            ) as response,
        ):
            route.problem = ""
            yield response

    def await_ready(self, notify: Callable[[str], None]) -> tuple[str, ...]:
        """Waits until an operator pod is ready, and reports progress to `notify`.

        Returns the namespaces that the operator serves; an empty tuple means all. Raises CliError on a
        timeout, a permanent failure, or if the user may not read the token.
        """
        started_at = time.monotonic()
        reported = ""
        while True:
            observation = self._observe()
            if observation.ready_pod:
                self._adopt(observation.ready_pod)
                return observation.namespaces
            waited_s = time.monotonic() - started_at
            if observation.is_permanent or waited_s > READY_TIMEOUT_S:
                raise CliError(f"{observation.state}{observation.advice}")
            if waited_s > ANNOUNCE_WAIT_AFTER_S and observation.state != reported:
                reported = observation.state
                notify(f"Waiting: {reported}")
            time.sleep(RETRY_INTERVAL_S if waited_s > ANNOUNCE_WAIT_AFTER_S else INITIAL_RETRY_INTERVAL_S)

    def check_version(self) -> None:
        """Raises CliError if the operator has another version than this command.

        An operator that does not answer is left to the next request, which retries or explains that.
        """
        try:
            headers = self.get("/healthz").headers
        except OperatorUnavailable:
            return
        if mismatch := describe_mismatch(f"the operator of {self._kube.origin}", headers, "this command"):
            raise CliError(
                f"{mismatch}: upgrade the older one (`faultlab docs upgrading`). An embedded world needs "
                "only `faultlab down` and a new start"
            )

    def read_token(self) -> str:
        """Returns the lab's token, or "" if there is none yet. Raises CliError if it is unreadable."""
        path = f"/api/v1/namespaces/{self.lab_namespace}/secrets/{TOKEN_SECRET}"
        try:
            return extract_key_text(self._kube.find(path) or {}) or ""
        except ApiError as error:
            if error.http_status != httpx.codes.FORBIDDEN:
                raise
            raise CliError(f"cannot read the lab's token from the Secret {TOKEN_SECRET}: {error}") from error

    def fetch(self, path: str, target: Path) -> None:
        """Downloads a file to `target`, which appears either complete or not at all.

        A download that breaks off is resumed. Raises CliError after FETCH_SILENCE_S without progress.
        """
        download = _PartialDownload(target)
        last_contact = time.monotonic()
        while True:
            size_before = download.get_size()
            try:
                with self.stream(
                    path, headers=download.build_resume_headers(), timeout=FETCH_TIMEOUT
                ) as response:
                    download.write_response(response)
                download.file.rename(target)
                return
            except (OperatorUnavailable, Unreachable, ApiError) as error:
                if isinstance(error, ApiError) and error.http_status == RANGE_NOT_SATISFIABLE:
                    download.discard()
                elif isinstance(error, ApiError) and not _is_transient(error):
                    raise
                if download.get_size() > size_before:
                    last_contact = time.monotonic()
                if time.monotonic() - last_contact > FETCH_SILENCE_S:
                    raise CliError(f"{target.name} could not be fetched: {error}") from error
            self._pod = None
            time.sleep(RETRY_INTERVAL_S)

    def _find_route(self) -> OperatorRoute:
        """Returns a route to a ready operator pod. Raises OperatorUnavailable if there is no such pod.

        A working route is kept as long as its pod, so that only one request waits for a blocked proxy.
        """
        if self._pod is None:
            observation = self._observe()
            if observation.ready_pod is None:
                raise OperatorUnavailable(observation.state)
            self._adopt(observation.ready_pod)
        assert self._pod is not None
        if self._route is None or self._route.pod != self._pod or self._route.problem:
            self.close()
            self._route = OperatorRoute(self._kube, self.lab_namespace, self._pod)
        return self._route

    def _adopt(self, pod: str) -> None:
        """Directs further requests to this pod. A new operator may have created a new token."""
        self._headers = CLI_HEADERS | {TOKEN_HEADER: self.read_token()}
        self._pod = pod

    @contextmanager
    def _translate_errors(self, route: OperatorRoute) -> Iterator[None]:
        """Turns errors that a replaced pod would cause into OperatorUnavailable, and forgets the pod."""
        try:
            yield
        except (ApiError, Unreachable) as error:
            if isinstance(error, ApiError) and not _is_transient(error):
                raise
            self._pod = None
            if isinstance(error, Unreachable) and not (route.is_forwarded or route.problem):
                raise  # The API server itself may be down.
            raise OperatorUnavailable(
                f"the operator does not answer: {route.describe_failure(error)}"
            ) from error

    def _observe(self) -> _Observation:
        """Lists the operator's pods, and returns a ready pod with the namespaces that it serves.

        If none is ready, the result says what is wrong, what to do, and whether the problem is permanent.
        """
        pods = self._list_pods(f"/api/v1/namespaces/{self.lab_namespace}/pods")
        live_pods = [pod for pod in pods if "deletionTimestamp" not in pod["metadata"]]
        for pod in live_pods:
            if _is_ready(pod):
                return _Observation(pod["metadata"]["name"], namespaces=_get_served_namespaces(pod))
        if pods:
            states = ", ".join(_describe_pod(pod, self._kube.kubectl) for pod in pods)
            is_permanent = bool(live_pods) and all(
                _get_waiting_reason(pod)[0] in PERMANENT_WAITING_REASONS for pod in live_pods
            )
            text = f"no operator is ready in namespace {self.lab_namespace}: {states}"
            advice = (
                f"; `{self._kube.kubectl} describe pods -n {self.lab_namespace} -l {SELECTOR}` shows details"
            )
            return _Observation(None, text, advice, is_permanent)
        return self._explain_absence()

    def _explain_absence(self) -> _Observation:
        """Explains why there is no operator pod: not installed, installed elsewhere, or prevented from
        starting.
        """
        problem = f"no operator runs in namespace {self.lab_namespace} of {self._kube.origin}"
        path = f"/apis/apps/v1/namespaces/{self.lab_namespace}/deployments/{NAME}"
        deployment = _try_request(lambda: self._kube.find(path))
        if deployment is not None:
            if deployment.get("spec", {}).get("replicas") == 0:
                scale = f"{self._kube.kubectl} scale deploy/{NAME} -n {self.lab_namespace} --replicas=1"
                return _Observation(
                    None, f"{problem}: its Deployment is scaled to 0", f"; `{scale}`", is_permanent=True
                )
            causes = [
                str(condition.get("message"))
                for condition in deployment.get("status", {}).get("conditions", [])
                if condition["type"] == "ReplicaFailure" and condition["status"] == "True"
            ]
            return _Observation(
                None, f"{problem}: {'; '.join(causes) or 'its Deployment has not created a pod yet'}"
            )
        other_pods = _try_request(lambda: self._list_pods("/api/v1/pods")) or []
        if other_pods:
            namespaces = ", ".join(sorted({pod["metadata"]["namespace"] for pod in other_pods}))
            return _Observation(
                None, problem, f"; there is one in {namespaces}: --lab-namespace NAME", is_permanent=True
            )
        return _Observation(None, problem, f". {INSTALL_ADVICE}", is_permanent=True)

    def _list_pods(self, path: str) -> list[Document]:
        """Returns the pods at an API path that have the operator's labels."""
        return self._kube.list_objects(path, params={"labelSelector": SELECTOR})


def _is_transient(error: ApiError) -> bool:
    """Returns whether the error means that the pod is gone, unreachable or not ready.

    That excludes the operator's own refusals, and missing permissions.
    """
    return error.http_status >= 500 or error.reason == "NotFound"


def _is_ready(pod: Document) -> bool:
    """Returns whether the pod is both in the phase Running and ready."""
    return pod.get("status", {}).get("phase") == "Running" and is_pod_ready(pod)


def _get_served_namespaces(pod: Document) -> tuple[str, ...]:
    """Returns the namespaces in the pod's FAULTLAB_NAMESPACES, or none if the variable is not set."""
    for container in pod["spec"].get("containers", []):
        for variable in container.get("env", []):
            if variable["name"] == "FAULTLAB_NAMESPACES":
                return tuple(name for name in variable.get("value", "").split(",") if name)
    return ()


def _describe_pod(pod: Document, kubectl: str) -> str:
    """Describes a pod that is not ready, as in `faultlab-operator-x is Pending (ImagePullBackOff: ...)`."""
    status = pod.get("status", {})
    name = pod["metadata"]["name"]
    if "deletionTimestamp" in pod["metadata"]:
        return f"{name} is ending"
    phase = status.get("phase", "Pending")
    reason, message = _get_waiting_reason(pod)
    if reason == "CrashLoopBackOff":
        logs = f"{kubectl} logs {name} -n {pod['metadata'].get('namespace')} --previous"
        return f"{name} has crashed (restarts: {_count_restarts(pod)}; `{logs}` says why)"
    if not reason:
        for condition in status.get("conditions", []):
            is_informative = condition.get("message") and condition.get("reason") != "ContainersNotReady"
            if condition["status"] == "False" and is_informative:
                reason = condition.get("reason", condition["type"])
                message = condition["message"]
                break
    if not reason:
        return f"{name} is {phase}" + (" and not ready yet" if phase == "Running" else "")
    return f"{name} is {phase} ({reason}{': ' + message if message else ''})"


def _get_waiting_reason(pod: Document) -> tuple[str, str]:
    """Returns the reason and the message of the first waiting container, or two empty strings."""
    status = pod.get("status", {})
    for container in [*status.get("initContainerStatuses", []), *status.get("containerStatuses", [])]:
        if waiting := container.get("state", {}).get("waiting"):
            return str(waiting.get("reason", "")), str(waiting.get("message", ""))
    return "", ""


def _count_restarts(pod: Document) -> int:
    """Returns the total number of restarts of the pod's containers."""
    statuses = pod.get("status", {}).get("containerStatuses", [])
    return sum(int(container.get("restartCount", 0)) for container in statuses)


def _try_request[T](request: Callable[[], T]) -> T | None:
    """Makes an optional request that only improves a message. Returns None if the server refuses it."""
    try:
        return request()
    except ApiError:
        return None
