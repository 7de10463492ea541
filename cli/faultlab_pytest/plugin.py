"""The entry point for pytest: options and fixtures.

Every pytest run in an environment with Faultlab imports this module, so it imports nothing else of the lab
and adds no hook to tests that do not use its fixtures.
"""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from faultlab_pytest.lab import Lab
    from faultlab_pytest.world import KubernetesWorld


def pytest_addoption(parser: pytest.Parser) -> None:
    """Registers the `--faultlab-*` options, which say where scenarios run and where runs are kept."""
    option = parser.getgroup("faultlab", "Faultlab: where the fixture `faultlab` runs scenarios").addoption
    option(
        "--faultlab-world",
        choices=("embedded", "kubernetes", "simulation"),
        help="an embedded world for each test (default), the current kube context's cluster, or virtual time",
    )
    option("--faultlab-context", metavar="NAME", help="run on the cluster of this kube context")
    option("--faultlab-kubeconfig", metavar="FILE", help="run on the cluster of this kubeconfig")
    option("--faultlab-namespace", metavar="NAME", help="the namespace (default: the context's, or faultlab)")
    option("--faultlab-out", metavar="FOLDER", default="results", help="keep runs here (default: results)")


@pytest.fixture
def faultlab(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    """Runs Faultlab scenarios: `assert faultlab.run("scenario.yaml").passed`."""
    from faultlab_pytest.lab import Lab, RunTarget
    from faultlab_pytest.result import FailureExplainer

    config = request.config
    invocation_dir = request.config.invocation_params.dir
    kubeconfig = config.getoption("faultlab_kubeconfig")
    target = RunTarget(
        world=config.getoption("faultlab_world"),
        context=config.getoption("faultlab_context"),
        kubeconfig=invocation_dir / Path(kubeconfig).expanduser() if kubeconfig else None,
        namespace=config.getoption("faultlab_namespace"),
    )
    base = tmp_path_factory.getbasetemp()
    lab = Lab(
        target,
        scratch=tmp_path_factory.mktemp("faultlab"),
        shared=base.parent if hasattr(config, "workerinput") else base,
        out=invocation_dir / Path(config.getoption("faultlab_out")).expanduser(),
        beside=request.path.parent,
    )
    explainer = FailureExplainer(lab.results)
    config.pluginmanager.register(explainer)
    try:
        yield lab
    finally:
        config.pluginmanager.unregister(explainer)
        lab.close()


@pytest.fixture
def kubernetes_world_images() -> Sequence[str]:
    """Override this to name images, such as `busybox:*`, whose pods run this machine's programs."""
    return ()


@pytest.fixture
def kubernetes_world(
    request: pytest.FixtureRequest,
    tmp_path_factory: pytest.TempPathFactory,
    kubernetes_world_images: Sequence[str],
) -> Iterator[KubernetesWorld]:
    """An empty Kubernetes for this test alone, without Docker or root. KUBECONFIG points to it."""
    from faultlab_pytest.world import open_world

    folder = tmp_path_factory.mktemp("kubernetes")
    with open_world(folder, images=kubernetes_world_images, beside=request.path.parent) as world:
        yield world
