"""The fixture `kubernetes_world`: an embedded Kubernetes without the lab, for testing operators."""

import os
import shlex
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path

import yaml

from faultlab_cli.cluster.kube import Kube, connect
from faultlab_embedded import world as embedded
from faultlab_embedded.images.settings import ImageSettings
from faultlab_embedded.images.versions import normalize
from faultlab_embedded.node.images import make_environment_image
from faultlab_pytest.clients import redirect_clients
from faultlab_pytest.cluster import Cluster
from faultlab_pytest.errors import FaultlabError, translate_errors
from faultlab_pytest.process import Process

GRACE_S = 10.0
"""The time between SIGTERM and SIGKILL for a program that `start` has started."""
_LAST_LINES = 20


class KubernetesWorld(Cluster):
    """A running world. Its default namespace is `default`."""

    def __init__(self, kube: Kube, kubeconfig: Path, folder: Path, beside: Path) -> None:
        super().__init__(kube, beside)
        self.kubeconfig = kubeconfig
        self._folder = folder
        self._processes: list[Process] = []

    @translate_errors
    def start(
        self, command: str | Sequence[str | os.PathLike[str]], *, env: Mapping[str, str] | None = None
    ) -> Process:
        """Starts a program, such as the operator, on this machine with the world's KUBECONFIG.

        It runs in the working directory, without a shell, and ends with the world at the latest. If it
        crashes, a `wait` fails at once.
        """
        words = shlex.split(command) if isinstance(command, str) else command
        if not words:
            raise FaultlabError("start needs a command")
        log = self._folder / f"process-{len(self._processes)}.log"
        variables = {"KUBECONFIG": str(self.kubeconfig), "PYTHONUNBUFFERED": "1", **(env or {})}
        self._processes.append(Process(words, log, grace_s=GRACE_S, env=variables))
        return self._processes[-1]

    def _find_obstacle(self) -> str:
        """Describes the first of the test's processes that has crashed, or returns "" if none has."""
        for process in self._processes:
            if process.crashed:
                last = process.output.splitlines()[-_LAST_LINES:]
                return "\n  ".join([f"`{process.command}` exited with code {process.exit_code}:", *last])
        return ""

    def close(self) -> None:
        """Stops the programs and prints their output, which pytest shows if the test has failed."""
        super().close()
        for process in reversed(self._processes):
            process.stop()
            print(f"$ {process.command}\n{process.output}")


@contextmanager
def open_world(
    folder: Path, *, images: Sequence[str] = (), beside: Path = Path()
) -> Iterator[KubernetesWorld]:
    """Starts a world with its state in the empty `folder`, for fixtures of a wider scope. Raises
    FaultlabError.

    Pods whose image matches one of `images` (shell wildcards; any tag if there is none) run the programs of
    this Python environment and this machine. Relative paths of manifests are looked up in `beside` first. The
    world ends with the block, or with this process.
    """
    with ExitStack() as stack:
        yield _start_world(stack, folder.absolute(), [images] if isinstance(images, str) else images, beside)


@translate_errors
def _start_world(stack: ExitStack, folder: Path, images: Sequence[str], beside: Path) -> KubernetesWorld:
    """Starts an embedded world in `folder`, points Kubernetes clients at it, and waits for the default
    ServiceAccount. The cleanup goes onto `stack`.
    """
    home = folder / "world"
    patterns = (normalize(name if ":" in name.rpartition("/")[2] else f"{name}:*") for name in images)
    table = embedded.ImageTable(
        tuple(map(make_environment_image, patterns)), ImageSettings.from_environment()
    )
    embedded.up(home, images=table, persist=False)
    info = stack.enter_context(embedded.hold(home))
    kubeconfig = _use_default_namespace(Path(info.kubeconfig))
    kube = connect(kubeconfig, None, origin="the test's world")
    stack.enter_context(redirect_clients(kubeconfig, info.api_url))
    world = KubernetesWorld(kube, kubeconfig, folder, beside)
    stack.callback(world.close)
    world.wait("serviceaccount/default")
    return world


def _use_default_namespace(kubeconfig: Path) -> Path:
    """Rewrites the kubeconfig to use `default`, because the lab's namespace does not exist in this world."""
    document = yaml.safe_load(kubeconfig.read_text())
    document["contexts"][0]["context"]["namespace"] = "default"
    kubeconfig.write_text(yaml.safe_dump(document, sort_keys=False))
    return kubeconfig
