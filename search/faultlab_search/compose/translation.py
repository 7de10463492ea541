"""Translates a Compose project into Kubernetes manifests that keep Compose's meaning."""

import graphlib
import math
import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

import durationpy

from faultlab.masking.manifests import mask_manifest
from faultlab.masking.masker import Masker, SecretFinder
from faultlab.text import join_names
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import Document
from faultlab_cli.terminal.documents import to_yaml
from faultlab_cli.world.lab_manifests import IMAGE
from faultlab_search.compose.init_containers import TOOL_PREFIX, TOOLS_MOUNT, add_init_container, add_tools
from faultlab_search.compose.names import keeps_old_name, map_hosts, rename_hosts, to_label
from faultlab_search.compose.project import Project, count_replicas
from faultlab_search.compose.proxies import (
    DOCKER_DNS,
    IMAGE_PORTS,
    find_called_ports,
    is_proxy,
    join_settings,
)
from faultlab_search.compose.stores import identify_server
from faultlab_search.compose.volumes import Volumes, build_manifest, place_together

SERVICE_LABEL: Final = "com.docker.compose.service"
PUBLISHED_SUFFIX: Final = "-published"
ENVIRONMENT_SECRET: Final = "compose-environment"
MAX_PROBE_PERIOD_S: Final = 3
"""The longest period of a probe. With the usual 30 s, every restart would look like a slow recovery."""
MAX_PORTS: Final = 20
_TRANSLATED_KEYS: Final = frozenset({
    "build", "command", "configs", "container_name", "cpus", "depends_on", "deploy", "entrypoint", "env_file",
    "environment", "expose", "healthcheck", "hostname", "image", "links", "mem_limit", "networks", "ports",
    "profiles", "read_only", "restart", "scale", "secrets", "shm_size", "stdin_open", "stop_grace_period",
    "tmpfs", "tty", "volumes", "working_dir", "deploy.replicas", "deploy.resources", "build.context",
    "build.dockerfile", "build.dockerfile_inline", "build.args", "build.target", "build.additional_contexts",
})  # fmt: skip
_ONE_OFF: Final = re.compile(r"\b(migrat(e|ions?|or)|seed(er)?|init|setup|prestart|upgrade head)$")
_OPAQUE: Final = re.compile(r"(?![a-z/._-]{1,15}$|[\d.:]+$)\S{8,}")
"""A value that may be a secret whatever its name: neither a short word nor a number."""
_UNUSUAL_NAME: Final = re.compile(r"(?![A-Z]+(_[A-Z\d]+)+$)\w[-\w.]{0,252}", re.ASCII)
"""A variable's name that can be a Secret's key, and is not of the form DATABASE_URL."""


class Translation:
    """The manifests of a project. Raises CliError.

    `images` has the image of each service that was built. `lab_image` unpacks the bind-mounted folders.
    `on_cluster` says that real images will run, and not the embedded world's stand-ins.
    """

    def __init__(
        self,
        project: Project,
        images: Mapping[str, str] = {},
        lab_image: str = IMAGE,
        *,
        on_cluster: bool = False,
    ) -> None:
        self.project = project
        self._lab_image = lab_image
        self._on_cluster = on_cluster
        self._settings: dict[str, str] = {}
        """The text in which each service may name other hosts."""
        self._hosts = map_hosts(project.services)
        self._written = " ".join(project.text.split())
        self.secret_finder = SecretFinder()
        self.volumes = Volumes(project, lab_image, self.secret_finder, on_cluster=on_cluster)
        self.workloads: dict[str, Document] = {}
        """The Deployment or Job of each service, after those that it depends on."""
        dependencies = {name: service.get("depends_on", ()) for name, service in project.services.items()}
        order = list(graphlib.TopologicalSorter(dependencies).static_order())
        # The first pass collects the secrets. The second also hides them where no name marks them.
        for _ in range(2):
            self._masker = Masker(self.secret_finder.values, public=" ".join(self._hosts))
            self.volumes.secrets.pop(ENVIRONMENT_SECRET, None)
            for name in order:
                if name in project.services:
                    image = images.get(name) or get_image(project, name)
                    self.workloads[name] = self._build_workload(name, image)
            for text in self.volumes.files.configuration.values():
                self.secret_finder.for_a_file().mask(text, "config")
        place_together(workload["spec"]["template"]["spec"] for workload in self.workloads.values())
        self._upstream_ports = self._find_upstream_ports()
        self.services = list(self._build_services())

    def format_manifests(self, policies: Sequence[Document] = ()) -> str:
        """Returns the NetworkPolicies, and then all manifests except the Secrets, as YAML."""
        manifests = [*policies, *self.volumes.claims.values(), *self.services, *self.workloads.values()]
        return "---\n".join(map(to_yaml, manifests))

    def list_notes(self) -> Iterator[str]:
        """Yields a sentence for each difference from what Compose would run."""
        for name, service in self.project.services.items():
            keys = {key for key, value in service.items() if value and not key.startswith("x-")}
            for parent in ("build", "deploy"):
                keys.update(f"{parent}.{key}" for key, value in service.get(parent, {}).items() if value)
            if _parse_user(service):
                keys.remove("user")
            if ignored := sorted(keys - _TRANSLATED_KEYS):
                yield f"Ignored in {name}: {', '.join(ignored)}."
            for variable, value in service.get("environment", {}).items():
                if value and keeps_old_name(value, self._hosts, variable):
                    yield f"Not renamed: {variable} of {name}. If it is a host, replace its _ or . by -."
            if self._needs_docker_dns(name):
                yield f"Added to {name}: a sidecar that stands in for Docker's DNS server at {DOCKER_DNS}."
        for name, ports in self._upstream_ports.items():
            yield (
                f"A proxy calls {name}, so it keeps its address, but only with these TCP ports: "
                f"{', '.join(map(str, ports))}. List any other under `expose`."
            )
        for name, volume in self.project.model.get("volumes", {}).items():
            if volume.get("external") or volume.get("driver_opts"):
                yield f"Ignored: the content of the volume {name}. It starts empty."
        if len(self.project.model.get("networks", ())) > 1:
            yield "Ignored: the separation of networks. Every service can reach every other."
        if renamed := [
            f"{host} is {to_label(host)}" for host in self._hosts if to_label(host) != host.lower()
        ]:
            yield f"Renamed in addresses, except inside images and code: {', '.join(renamed)}."
        if withheld := self.volumes.files.withheld:
            yield f"Not copied: {join_names(sorted(withheld), limit=20)}."

    def _build_workload(self, name: str, image: str) -> Document:
        service = self.project.services[name]
        label = to_label(name)
        container = self._build_container(label, service, image)
        pod = {
            "containers": [container],
            "enableServiceLinks": False,
            "automountServiceAccountToken": False,
            "terminationGracePeriodSeconds": parse_seconds(service.get("stop_grace_period", "10s")),
        }
        if count_replicas(service) == 1:  # RabbitMQ, for one, finds its data by the host's name.
            pod["hostname"] = to_label(service.get("hostname", name))
        try:
            self.volumes.mount_all(name, pod)
        except OSError as error:
            raise CliError(f"cannot copy {error.filename} for {name}: {error.strerror}") from error
        if TOOLS_MOUNT in container.get("volumeMounts", ()):
            add_tools(pod, self._lab_image)
        self._settings[name] = join_settings(service, self.volumes.list_configuration(service))
        if self._needs_docker_dns(name):
            command = ["python", "-m", "faultlab.runtime.docker_dns"]
            sidecar = add_init_container(pod, "docker-dns", self._lab_image, command)
            sidecar["restartPolicy"] = "Always"
        template = {"metadata": {"labels": {SERVICE_LABEL: label}}, "spec": pod}
        if self._is_one_off(name):
            pod["restartPolicy"] = "OnFailure"
            return build_manifest("Job", label, spec={"template": template})
        spec = {
            "replicas": count_replicas(service),
            "strategy": {"type": "Recreate"},
            "selector": {"matchLabels": {SERVICE_LABEL: label}},
            "template": template,
        }
        return build_manifest("Deployment", label, spec=spec)

    def _needs_docker_dns(self, name: str) -> bool:
        return self._on_cluster and bool(re.search(rf"\b{re.escape(DOCKER_DNS)}\b", self._settings[name]))

    def _find_upstream_ports(self) -> dict[str, list[int]]:
        """Returns all evident ports of each service that a proxy calls."""
        services = self.project.services
        calls = {name: find_called_ports(text, self._hosts) for name, text in self._settings.items()}
        upstreams = {}
        for name, service in services.items():
            callers = [caller for caller in calls if name in calls[caller]]
            if any(is_proxy(services[caller]) for caller in callers if caller != name):
                ports = set(_list_known_ports(service)).union(*(calls[caller][name] for caller in callers))
                upstreams[name] = sorted(ports.union(service.get(IMAGE_PORTS, ())))
        return upstreams

    def _is_one_off(self, name: str) -> bool:
        """Returns whether another service waits for this one to end, or it is evidently a setup step."""
        for other in self.project.services.values():
            if other.get("depends_on", {}).get(name, {}).get("condition") == "service_completed_successfully":
                return True
        service = self.project.services[name]
        if not may_exit(service) or service.keys() & {"ports", "expose"}:
            return False
        # An option or its value, as in `--auto-migrate` or `-Q seed`, does not say what the command does.
        command = re.sub(r" -(?![cm] )\S+( [^-\s]\S*)?", "", " ".join(service.get("command") or ()))
        return bool(_ONE_OFF.search(to_label(name)) or _ONE_OFF.search(command))

    def _build_container(self, label: str, service: Document, image: str) -> Document:
        container: Document = {"name": label, "image": image, "imagePullPolicy": "IfNotPresent", "env": []}
        for variable, value in service.get("environment", {}).items():
            if value is None:
                continue
            renamed = rename_hosts(value, self._hosts, variable)
            literal = rf"""\b{re.escape(variable)}["']?(=|: )["']?{re.escape(value)}(["' ,\]}}]|$)"""
            if re.search(literal, self._written) and self._masker.mask_value(variable, value) == value:
                container["env"].append({"name": variable, "value": _escape(renamed)})
            elif variable in self._written or not _UNUSUAL_NAME.fullmatch(variable):
                self._add_private_variable(container, renamed, variable)
            else:
                # In an env file, the second line of a wrapped secret is read as a variable's name.
                self._store_private_value(f"{label}-env-file", variable, variable, renamed)
                container["envFrom"] = [{"secretRef": {"name": f"{label}-env-file"}}]
        entrypoint = service.get("entrypoint")
        words = []
        for word, is_public in self._classify_words([*(entrypoint or ()), *(service.get("command") or ())]):
            words.append(_escape(word) if is_public else f"$({self._add_private_variable(container, word)})")
        limits = service.get("deploy", {}).get("resources", {}).get("limits", {})
        limits = {
            "cpu": service.get("cpus") or limits.get("cpus"),
            "memory": service.get("mem_limit") or limits.get("memory"),
        }
        if limits := {resource: str(amount) for resource, amount in limits.items() if amount}:
            container["resources"] = {"limits": limits, "requests": dict.fromkeys(limits, "0")}
        security = {"readOnlyRootFilesystem": True} if service.get("read_only") else {}
        probe = self._build_probe(container, service)
        container |= {
            "args" if entrypoint is None else "command": words,
            "workingDir": service.get("working_dir"),
            "ports": [{"containerPort": port} for port in _list_known_ports(service)],
            "readinessProbe": probe,
            "securityContext": _parse_user(service) | security,
            "stdin": service.get("stdin_open"),
            "tty": service.get("tty"),
        }
        return {field: value for field, value in container.items() if value}

    def _classify_words(self, words: list[str]) -> Iterator[tuple[str, bool]]:
        """Yields each word of a command with its hosts renamed, and whether a manifest may show it."""
        self.secret_finder.mask(" ".join(words), "script")
        masked = mask_manifest({"command": words})["command"]
        for previous, word, masked_word in zip(["", *words], words, masked, strict=False):
            is_public = word == masked_word and " ".join(word.split()) in self._written
            has_known_secret = any(self._masker.find_known_values(word))
            yield rename_hosts(word, self._hosts, previous), is_public and not has_known_secret

    def _add_private_variable(self, container: Document, value: str, name: str | None = None) -> str:
        """Gives the container a variable whose value is in the Secret, and returns the variable's name."""
        name = name or f"COMPOSE_VALUE_{len(container['env'])}"
        key = re.sub(
            r"[^-\w.]", lambda match: f"-{ord(match[0])}-", f"{container['name']}.{name}", flags=re.A
        )
        self._store_private_value(ENVIRONMENT_SECRET, key, name, value)
        reference = {"secretKeyRef": {"name": ENVIRONMENT_SECRET, "key": key}}
        container["env"].append({"name": name, "valueFrom": reference})
        return name

    def _store_private_value(self, secret: str, key: str, name: str, value: str) -> None:
        """Stores the value of the variable `name` under a Secret's key, and has it masked."""
        self.volumes.add_secret(secret, key, value.encode())
        self.secret_finder.mask_value(name, value)
        if _OPAQUE.fullmatch(value) and value not in self._written:
            self.secret_finder.hide(value)

    def _build_probe(self, container: Document, service: Document) -> Document | None:
        """Returns the readiness probe: the health check, or else a connection to the only evident port."""
        check = service.get("healthcheck", {})
        form, *test = check.get("test") or ["NONE"]
        if form == "NONE" or not test or check.get("disable"):
            # A worker often inherits `expose` from its web service, without listening there.
            ports = list_published_ports(service)
            if server := identify_server(service):
                ports = _list_known_ports(service)
                if server.port in ports:
                    ports = [server.port]
            return {"tcpSocket": {"port": ports[0]}, "periodSeconds": 1} if len(ports) == 1 else None
        words = list(self._classify_words(test))
        command = [word for word, _ in words]
        if form == "CMD-SHELL":
            command = ["sh", "-c", *command]
        if not (check.get("is_from_image") or all(is_public for _, is_public in words)):
            # The kubelet does not expand a Secret's variables in a probe.
            command = ["sh", "-c", f'eval "${self._add_private_variable(container, shlex.join(command))}"']
            if form == "CMD" and self._on_cluster:  # Docker needs no shell for this form.
                command[:1] = f"{TOOL_PREFIX}sh".split()
                container["volumeMounts"] = [TOOLS_MOUNT]
        interval_s = parse_seconds(check.get("interval", "30s"))
        period_s = min(interval_s, MAX_PROBE_PERIOD_S)
        return {
            "exec": {"command": command},
            "periodSeconds": period_s,
            "timeoutSeconds": parse_seconds(check.get("timeout", "30s")),
            "failureThreshold": math.ceil((check.get("retries") or 3) * interval_s / period_s),
        }

    def _build_services(self) -> Iterator[Document]:
        """Yields a Service for each host name, and one with a stable address for published ports."""
        services = self.project.services
        for label, name in {to_label(host): name for host, name in self._hosts.items()}.items():
            ports = self._upstream_ports.get(name)
            manifest = _build_service(label, name, ports or _list_known_ports(services[name]))
            if not ports:  # As in Docker, the name resolves to the containers themselves.
                manifest["spec"]["clusterIP"] = "None"
            # Docker ignores their health. But behind one address, a proxy could not avoid a failed replica.
            manifest["spec"]["publishNotReadyAddresses"] = not ports or count_replicas(services[name]) == 1
            yield manifest
        for name, service in services.items():
            if (ports := list_published_ports(service)) and not identify_server(service):
                yield _build_service(to_label(name) + PUBLISHED_SUFFIX, name, ports)


def get_image(project: Project, name: str) -> str:
    """Returns the name that Compose gives to the service's image."""
    return project.services[name].get("image") or f"{project.model['name']}-{name}".lower()


def may_exit(service: Document) -> bool:
    """Returns whether Compose leaves the service stopped after it has ended successfully."""
    return service.get("restart") not in ("always", "unless-stopped")


def list_published_ports(service: Document) -> list[int]:
    """Returns the container's side of the first `MAX_PORTS` published TCP ports."""
    ports = [port["target"] for port in service.get("ports", ()) if port.get("protocol", "tcp") == "tcp"]
    return list(dict.fromkeys(ports))[:MAX_PORTS]


def parse_seconds(duration: str) -> int:
    """Returns a Go duration such as `1m30s` in whole seconds, and at least 1."""
    return max(1, math.ceil(durationpy.from_str(duration).total_seconds()))


def _list_known_ports(service: Document) -> list[int]:
    """Returns the TCP ports that the service publishes or exposes, or else its store's port."""
    exposed = [str(port).removesuffix("/tcp") for port in service.get("expose", ())]
    ports = [*list_published_ports(service), *(int(port) for port in exposed if port.isdecimal())]
    server = identify_server(service)
    return list(dict.fromkeys(ports)) or ([server.port] if server else [])


def _build_service(label: str, service_name: str, ports: list[int]) -> Document:
    entries = [{"name": f"port-{port}", "port": port} for port in ports]
    spec = {"selector": {SERVICE_LABEL: to_label(service_name)}, "ports": entries}
    return build_manifest("Service", label, spec=spec)


def _parse_user(service: Document) -> Document:
    """Returns the security context for `user`. It is empty for a name, which Kubernetes cannot look up."""
    numbers = service.get("user", "").replace("root", "0").split(":")
    if not all(number.isdecimal() for number in numbers):
        return {}
    return dict(zip(("runAsUser", "runAsGroup"), map(int, numbers), strict=False))


def _escape(text: str) -> str:
    """Protects the text from Kubernetes' expansion of `$(NAME)` and `$$`."""
    return re.sub(r"\$(?=[$(])", "$$", text)
