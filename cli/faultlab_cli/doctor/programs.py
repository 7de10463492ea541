"""Checks the programs that the lab starts (Redis, etcd, Kafka), and the tools that make a kind cluster."""

import json
import re
from dataclasses import replace
from typing import Final

from faultlab_cli.doctor.check import Check, Machine
from faultlab_embedded.images.errors import ImageError
from faultlab_operator.systems.locks.members import IMAGES

_KIND_PURPOSE: Final = "kind clusters only (make kind-up)"
_KIND_VERSION: Final = "v0.33.0"
"""This version and kubectl's match charts/kind.sh.

Its release notes name the node image of charts/kind.yaml.
"""
_KUBECTL_VERSION: Final = "v1.34.11"
_MIN_KIND_VERSION: Final = "v0.32.0"
"""Earlier releases cannot load images into the node image of charts/kind.yaml."""
_ETCD_VERSION: Final = IMAGES["etcd"].rpartition(":")[2]
KAFKA_IMAGE: Final = "apache/kafka:4.4.0"
"""The Kafka image of the library's scenarios."""
_MIN_KUBECTL_VERSION: Final = (1, 27)
_LOSSY_ETCD: Final = ((3, 5, 0), (3, 5, 2))
"""According to etcd's changelog, these versions may lose consistency when killed under load."""
_ETCD_STALE_READS_FIXED: Final = ((3, 4, 42), (3, 5, 28), (3, 6, 9))
"""The first release of each series without the known stale reads."""


def check_programs(machine: Machine) -> list[Check]:
    """Checks for Docker, kind, kubectl and Helm, and on Linux also for Redis, etcd and Kafka."""
    checks = []
    if machine.get_system() == "Linux":
        checks += [
            _check_image(machine, "redis", IMAGES["redis"]),
            _check_etcd(machine),
            _check_kafka(machine),
        ]
    return [
        *checks,
        *_check_docker(machine),
        _check_kind(machine),
        _check_kubectl(machine),
        _check_helm(machine),
    ]


def _check_image(machine: Machine, name: str, image: str) -> Check:
    """Checks the program that the lab's scenarios would run, without fetching anything.

    A program that can be fetched on first use counts as ok.
    """
    what_for = f"{name} as a system under test"
    try:
        description = machine.describe_image(image)
    except ImageError as error:
        return Check(name, "missing", what_for, str(error))
    if description is not None:
        return Check(name, "ok", what_for, description)
    return Check(name, "ok", what_for, f"fetched on first use, or by `faultlab images pull {image}`")


def _check_kafka(machine: Machine) -> Check:
    """Checks for Kafka's image, and notes when a pull will also bring Java."""
    check = _check_image(machine, "kafka", KAFKA_IMAGE)
    if (
        check.status == "ok"
        and not machine.find_program("java")
        and machine.describe_image(KAFKA_IMAGE) is None
    ):
        return replace(check, found=f"{check.found}; no java is on the PATH, so conda-forge's comes with it")
    return check


def _check_etcd(machine: Machine) -> Check:
    """Checks for etcd, and reports a version that can return stale reads as limited."""
    check = _check_image(machine, "etcd", IMAGES["etcd"])
    what_for = check.what_for
    description = check.found
    version = _parse_version(check.found)
    if check.status != "ok":
        return check
    fix = (
        f"faultlab images pull {IMAGES['etcd']}"
        if machine.find_program("go")
        else _build_etcd_download_command(machine)
    )
    first_fixed = next(
        (release for release in _ETCD_STALE_READS_FIXED if version[:2] <= release[:2]), version
    )
    if version < first_fixed:
        releases = ", ".join(map(_format_version, _ETCD_STALE_READS_FIXED))
        note = f"{description}: may fail a scenario by itself, "
        note += f"since versions before {releases} can return stale reads"
        if _LOSSY_ETCD[0] <= version <= _LOSSY_ETCD[1]:
            note += "; 3.5.0 to 3.5.2 may also lose writes when killed under load"
        return Check("etcd", "limited", what_for, note, fix)
    return check


def _build_etcd_download_command(machine: Machine) -> str:
    """Returns the command that installs etcd from GitHub; distributions and conda-forge have old versions."""
    name = f"etcd-{_ETCD_VERSION}-{_format_platform(machine)}"
    url = f"https://github.com/etcd-io/etcd/releases/download/{_ETCD_VERSION}/{name}.tar.gz"
    return f"curl -fL {url} | tar -xz -C /tmp && sudo install /tmp/{name}/etcd /usr/local/bin/etcd"


def _check_docker(machine: Machine) -> list[Check]:
    """Returns two checks: whether the Docker client is installed, and whether the engine answers."""
    if machine.find_program("docker") is None:
        fix = {
            "Darwin": "brew install --cask docker",
            "Windows": "winget install Docker.DockerDesktop",
        }.get(machine.get_system()) or machine.choose_install_command(
            "sudo apt install docker.io && sudo usermod -aG docker $USER   (then log in again)",
            "sudo dnf install moby-engine && sudo systemctl enable --now docker "
            "&& sudo usermod -aG docker $USER   (then log in again)",
        )
        return [
            Check("docker client", "missing", _KIND_PURPOSE, "no docker on PATH", fix),
            Check("docker engine", "missing", _KIND_PURPOSE, "not tried: no client"),
        ]
    client = machine.run(["docker", "--version"])
    checks = [Check("docker client", "ok", _KIND_PURPOSE, client.output or "docker")]
    engine = machine.run(["docker", "version", "--format", "{{.Server.Version}}"])
    if engine.code == 0 and engine.output:
        return [*checks, Check("docker engine", "ok", _KIND_PURPOSE, engine.output.splitlines()[-1])]
    last_line = (engine.errors or "no answer").splitlines()[-1]
    if "permission denied" in engine.errors.lower():
        fix = "sudo usermod -aG docker $USER   (then log in again)"
    elif machine.get_system() == "Linux":
        fix = "sudo systemctl enable --now docker"
    else:
        fix = "start Docker Desktop"
    return [*checks, Check("docker engine", "missing", _KIND_PURPOSE, last_line, fix)]


def _check_kind(machine: Machine) -> Check:
    """Checks that the program `kind` is on the PATH, and reports an old version as limited."""
    url = f"https://kind.sigs.k8s.io/dl/{_KIND_VERSION}/kind-{_format_platform(machine)}"
    if machine.find_program("kind") is None:
        return Check(
            "kind", "missing", _KIND_PURPOSE, "no kind on PATH", _install_command(machine, "kind", url)
        )
    output = machine.run(["kind", "version"]).output
    version = _parse_version(output)
    if not version or version >= _parse_version(_MIN_KIND_VERSION):
        return Check("kind", "ok", _KIND_PURPOSE, output or "found")
    problem = (
        f"v{_format_version(version)}: expected {_MIN_KIND_VERSION} or later, or an older KIND_NODE_IMAGE"
    )
    upgrades = {"Darwin": "brew upgrade kind", "Windows": "winget upgrade Kubernetes.kind"}
    fix = upgrades.get(machine.get_system()) or _install_command(machine, "kind", url)
    return Check("kind", "limited", _KIND_PURPOSE, problem, fix)


def _check_kubectl(machine: Machine) -> Check:
    """Checks that kubectl is on the PATH, and reports an old or unknown version as limited."""
    what_for = "optional: `faultlab get` and `apply` work without it"
    platform_path = _format_platform(machine).replace("-", "/")
    url = f"https://dl.k8s.io/release/{_KUBECTL_VERSION}/bin/{platform_path}/kubectl"
    fix = _install_command(machine, "kubectl", url)
    if machine.find_program("kubectl") is None:
        return Check("kubectl", "missing", what_for, "no kubectl on PATH", fix)
    result = machine.run(["kubectl", "version", "--client", "-o", "json"])
    try:
        text = str(json.loads(result.output)["clientVersion"]["gitVersion"])
    except ValueError, KeyError, TypeError:
        return Check("kubectl", "limited", what_for, "unknown version", fix)
    if _parse_version(text)[:2] < _MIN_KUBECTL_VERSION:
        oldest = ".".join(map(str, _MIN_KUBECTL_VERSION))
        return Check("kubectl", "limited", what_for, f"{text}: expected {oldest} or later", fix)
    return Check("kubectl", "ok", what_for, text)


def _check_helm(machine: Machine) -> Check:
    """Checks that Helm is on the PATH, in any version, and says how to install it if not."""
    if machine.find_program("helm"):
        return Check(
            "helm", "ok", _KIND_PURPOSE, machine.run(["helm", "version", "--short"]).output or "found"
        )
    script = "curl -fsSL https://raw.githubusercontent.com/helm/helm/main/scripts/get-helm-3 | bash"
    fixes = {"Darwin": "brew install helm", "Windows": "winget install Helm.Helm"}
    fix = fixes.get(machine.get_system()) or machine.choose_install_command(script, "sudo dnf install helm")
    return Check("helm", "missing", _KIND_PURPOSE, "no helm on PATH", fix)


def _format_platform(machine: Machine) -> str:
    """Returns the platform as release files name it, such as `linux-amd64`."""
    processor = {"x86_64": "amd64", "AMD64": "amd64", "aarch64": "arm64"}.get(
        machine.get_processor(), machine.get_processor()
    )
    return f"{machine.get_system().lower()}-{processor}"


def _install_command(machine: Machine, name: str, url: str) -> str:
    """Returns the shell command that installs a tool: with brew, with winget, or else from `url`."""
    if machine.get_system() == "Darwin":
        return f"brew install {name}"
    if machine.get_system() == "Windows":
        return f"winget install Kubernetes.{name}"
    return f"curl -fLo /tmp/{name} {url} && sudo install /tmp/{name} /usr/local/bin/{name}"


def _parse_version(text: str) -> tuple[int, ...]:
    """Returns the first dotted version number in a text, or an empty tuple if there is none."""
    match = re.search(r"(\d+)\.(\d+)(?:\.(\d+))?", text)
    return tuple(int(number) for number in match.groups(default="0")) if match else ()


def _format_version(version: tuple[int, ...]) -> str:
    return ".".join(map(str, version))
