"""Unless asked to, nodes never pull from the default repository, which the project does not own."""

import pytest

from faultlab_operator.core.images import PullPolicies

from tests.unit.charts.chart_lab import Object, one, refusal, render

pytestmark = pytest.mark.slow

OWN = "registry.example.com/team/faultlab"
DIGEST = "sha256:" + "a" * 64


def policy(values: Object) -> str:
    """Returns the pull policy of operator, agent and test pod, which members and loads get too."""
    objects = render(values | {"crds": {"enabled": False}})
    operator = one(objects, "Deployment", "faultlab-operator")["spec"]["template"]
    agent = one(objects, "DaemonSet", "faultlab-agent")["spec"]["template"]
    pods = (operator, agent, one(objects, "Pod", "faultlab-test"))
    found = {container["imagePullPolicy"] for pod in pods for container in pod["spec"]["containers"]}
    env = {variable["name"]: variable.get("value") for variable in operator["spec"]["containers"][0]["env"]}
    assert found == {env["FAULTLAB_IMAGE_PULL_POLICY"]}
    return str(found.pop())


@pytest.mark.parametrize(
    ("repository", "wanted"),
    [
        ("faultlab/faultlab", "Never"),
        ("docker.io/faultlab/faultlab", "Never"),
        ("index.docker.io/faultlab/faultlab", "Never"),
        ("registry-1.docker.io:443/faultlab/faultlab", "Never"),
        ("ghcr.io/faultlab/faultlab", "IfNotPresent"),
        ("faultlab/faultlab-fork", "IfNotPresent"),
    ],
)
def test_chart_and_operator_agree_on_which_repository_is_not_pulled(repository: str, wanted: str) -> None:
    assert policy({"image": {"repository": repository}}) == wanted
    assert PullPolicies().for_image(f"{repository}:1") == wanted


def test_the_default_repository_is_not_pulled_by_digest_either() -> None:
    assert policy({"image": {"digest": DIGEST}}) == "Never"


@pytest.mark.parametrize(
    "image",
    [{"pullPolicy": "IfNotPresent"}, {"pullPolicy": "Always"}, {"repository": OWN, "pullPolicy": "Never"}],
)
def test_an_explicit_policy_is_honoured(image: Object) -> None:
    assert policy({"image": image}) == image["pullPolicy"]


def test_the_reused_defaults_of_an_older_chart_are_refused() -> None:
    values = dict.fromkeys(("valuesVersion", "admissionPolicy", "alerts"))
    assert "--reset-then-reuse-values" in refusal(values | {"image": {"pullPolicy": "IfNotPresent"}})


@pytest.mark.parametrize("image_id", ["sha256:1234", None])
def test_the_operator_is_given_the_images_id_from_its_annotation(image_id: str | None) -> None:
    annotations = {"faultlab.dev/image-id": image_id} if image_id else None
    deployment = one(render({"operator": {"podAnnotations": annotations}}), "Deployment", "faultlab-operator")
    (container,) = deployment["spec"]["template"]["spec"]["containers"]

    environment = {variable["name"]: variable.get("value") for variable in container["env"]}
    assert environment.get("FAULTLAB_IMAGE_ID") == image_id
