"""Validates pod specs, following the checks of Kubernetes' `pkg/apis/core/validation` that catch mistakes."""

from collections.abc import Iterable, Sequence
from typing import Any

from faultlab_embedded.kinds.checks import (
    check_not_negative,
    check_one_of,
    check_port_name,
    check_port_number,
    check_unique,
)
from faultlab_embedded.kinds.pod_field_validation import (
    check_exec,
    check_files,
    check_hooks,
    check_ids,
    check_in_range,
    check_resource_names,
    check_source,
    check_tolerations,
)
from faultlab_embedded.kinds.podspec import PROBES
from faultlab_embedded.schema import quantity
from faultlab_embedded.store import names
from faultlab_embedded.store.errors import FieldError
from faultlab_embedded.store.strategy import Object

RESTART_POLICIES = ("Always", "OnFailure", "Never")
_PROTOCOLS = ("SCTP", "TCP", "UDP")
_HANDLERS = ("exec", "grpc", "httpGet", "tcpSocket")


def check_spec(spec: Object | None, path: str, *, claims: Iterable[str] = ()) -> list[FieldError]:
    """Returns the validation errors of a pod spec. `claims` are the volumes that a StatefulSet adds."""
    if spec is None:
        return [FieldError.required(path)]
    volumes = spec.get("volumes") or []
    errors = _check_volumes(volumes, f"{path}.volumes")
    volume_names = {volume.get("name") for volume in volumes} | set(claims)
    if not spec.get("containers"):
        errors.append(FieldError.required(f"{path}.containers"))
    used_names: set[str] = set()
    for list_name in ("containers", "initContainers"):
        for index, container in enumerate(spec.get(list_name) or ()):
            errors += _check_container(container, f"{path}.{list_name}[{index}]", volume_names, used_names)
    errors += check_one_of(f"{path}.restartPolicy", spec.get("restartPolicy"), RESTART_POLICIES)
    policies = ("ClusterFirstWithHostNet", "ClusterFirst", "Default", "None")
    errors += check_one_of(f"{path}.dnsPolicy", spec.get("dnsPolicy"), policies)
    errors += check_in_range(f"{path}.activeDeadlineSeconds", spec.get("activeDeadlineSeconds"), 1)
    for name in ("hostname", "subdomain"):
        if spec.get(name):
            errors += names.check_dns_label(f"{path}.{name}", spec[name])
    errors += check_tolerations(spec.get("tolerations") or [], f"{path}.tolerations")
    errors += check_ids(spec.get("securityContext") or {}, f"{path}.securityContext")
    if spec.get("nodeName"):
        errors += names.check_dns_subdomain(f"{path}.nodeName", spec["nodeName"])
    if spec.get("serviceAccountName"):
        errors += names.check_dns_subdomain(f"{path}.serviceAccountName", spec["serviceAccountName"])
    errors += names.check_labels(f"{path}.nodeSelector", spec.get("nodeSelector"))
    return errors


def check_template(
    template: Object | None,
    policies: Sequence[str],
    *,
    claims: Iterable[str] = (),
    no_deadline_kind: str = "",
) -> list[FieldError]:
    """Returns the validation errors of `spec.template`, whose restartPolicy must be one of `policies`.

    If `no_deadline_kind` is set, activeDeadlineSeconds is forbidden, and the error names that kind.
    """
    path = "spec.template"
    if not template:
        return [FieldError.required(path)]
    meta = template.get("metadata") or {}
    errors = names.check_labels(f"{path}.labels", meta.get("labels"))
    errors += names.check_annotations(f"{path}.annotations", meta.get("annotations"))
    errors += check_spec(template.get("spec"), f"{path}.spec", claims=claims)
    policy = (template.get("spec") or {}).get("restartPolicy")
    if policy in RESTART_POLICIES and policy not in policies:
        errors.append(FieldError.not_supported(f"{path}.spec.restartPolicy", policy, policies))
    if no_deadline_kind and "activeDeadlineSeconds" in (template.get("spec") or {}):
        detail = f"activeDeadlineSeconds in {no_deadline_kind} is not Supported"
        errors.append(FieldError.forbidden(f"{path}.spec.activeDeadlineSeconds", detail))
    return errors


def _check_container(
    container: Object, path: str, volumes: set[Any], used_names: set[str]
) -> list[FieldError]:
    """Returns the errors in one container's fields, and adds the container's name to `used_names`."""
    name = container.get("name")
    errors: list[FieldError] = []
    if not name:
        errors.append(FieldError.required(f"{path}.name"))
    elif name in used_names:
        errors.append(FieldError.duplicate(f"{path}.name", name))
    else:
        errors += names.check_dns_label(f"{path}.name", name)
        used_names.add(name)
    image = container.get("image")
    if not image:
        errors.append(FieldError.required(f"{path}.image"))
    elif image != image.strip():
        errors.append(
            FieldError.invalid(f"{path}.image", image, "must not have leading or trailing whitespace")
        )
    pull_policies = ("Always", "IfNotPresent", "Never")
    errors += check_one_of(f"{path}.imagePullPolicy", container.get("imagePullPolicy"), pull_policies)
    errors += _check_ports(container.get("ports") or [], f"{path}.ports")
    errors += _check_env(container.get("env") or [], f"{path}.env")
    errors += _check_mounts(container.get("volumeMounts") or [], f"{path}.volumeMounts", volumes)
    errors += check_resource_names(container.get("resources") or {}, f"{path}.resources")
    errors += check_resources(container.get("resources") or {}, f"{path}.resources")
    errors += check_hooks(container, path)
    for probe in PROBES:
        if probe in container:
            errors += _check_probe(
                container[probe], f"{path}.{probe}", needs_single_success=probe != "readinessProbe"
            )
    return errors


def _check_ports(ports: list[Object], path: str) -> list[FieldError]:
    """Returns the errors in the numbers, names and protocols of a container's ports."""
    errors = check_unique(path, ports, "name")
    for index, port in enumerate(ports):
        where = f"{path}[{index}]"
        if not port.get("containerPort"):
            errors.append(FieldError.required(f"{where}.containerPort"))
        else:
            errors += check_port_number(f"{where}.containerPort", port["containerPort"])
        if port.get("hostPort"):
            errors += check_port_number(f"{where}.hostPort", port["hostPort"])
        if port.get("name"):
            errors += check_port_name(f"{where}.name", port["name"])
        errors += check_one_of(f"{where}.protocol", port.get("protocol"), _PROTOCOLS, required=True)
    return errors


def _check_env(variables: list[Object], path: str) -> list[FieldError]:
    """Returns the errors in the names and `valueFrom` sources of a container's variables."""
    errors: list[FieldError] = []
    for index, variable in enumerate(variables):
        where = f"{path}[{index}]"
        if not variable.get("name"):
            errors.append(FieldError.required(f"{where}.name"))
        elif "=" in variable["name"] or not variable["name"].isprintable():
            detail = (
                "a valid environment variable name must consist only of printable ASCII characters "
                "other than '='"
            )
            errors.append(FieldError.invalid(f"{where}.name", variable["name"], detail))
        source = variable.get("valueFrom")
        if source is None:
            continue
        if variable.get("value"):
            detail = "may not be specified when `value` is not empty"
            errors.append(FieldError.invalid(f"{where}.valueFrom", "", detail))
        if len(source) != 1:
            detail = (
                "must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef` or `secretKeyRef`"
            )
            errors.append(FieldError.invalid(f"{where}.valueFrom", "", detail))
        errors += check_source(source, f"{where}.valueFrom")
    return errors


def _check_mounts(mounts: list[Object], path: str, volumes: set[Any]) -> list[FieldError]:
    """Returns errors for mounts of unknown volumes, and for missing or duplicate mount paths."""
    errors: list[FieldError] = []
    mount_paths: set[str | None] = set()
    for index, mount in enumerate(mounts):
        where = f"{path}[{index}]"
        if not mount.get("name"):
            errors.append(FieldError.required(f"{where}.name"))
        if mount.get("name", "") not in volumes:
            errors.append(FieldError.not_found(f"{where}.name", mount.get("name", "")))
        mount_path = mount.get("mountPath")
        if not mount_path:
            errors.append(FieldError.required(f"{where}.mountPath"))
        elif mount_path in mount_paths:
            errors.append(FieldError.invalid(f"{where}.mountPath", mount_path, "must be unique"))
        mount_paths.add(mount_path)
    return errors


def _check_volumes(volumes: list[Object], path: str) -> list[FieldError]:
    """Returns the errors in a pod's volumes, each of which needs a unique name and one valid source."""
    errors = check_unique(path, volumes, "name")
    for index, volume in enumerate(volumes):
        where = f"{path}[{index}]"
        if not volume.get("name"):
            errors.append(FieldError.required(f"{where}.name"))
        else:
            errors += names.check_dns_label(f"{where}.name", volume["name"])
        sources = [key for key in volume if key != "name"]
        if not sources:
            errors.append(FieldError.required(where, "must specify a volume type"))
        for extra in sources[1:]:
            errors.append(FieldError.forbidden(f"{where}.{extra}", "may not specify more than 1 volume type"))
        errors += check_files(volume, where)
        if "configMap" in volume and not volume["configMap"].get("name"):
            errors.append(FieldError.required(f"{where}.configMap.name"))
        if "secret" in volume and not volume["secret"].get("secretName"):
            errors.append(FieldError.required(f"{where}.secret.secretName"))
        if "persistentVolumeClaim" in volume and not volume["persistentVolumeClaim"].get("claimName"):
            errors.append(FieldError.required(f"{where}.persistentVolumeClaim.claimName"))
        if "hostPath" in volume and not volume["hostPath"].get("path"):
            errors.append(FieldError.required(f"{where}.hostPath.path"))
    return errors


def check_resources(resources: Object, path: str) -> list[FieldError]:
    """Checks that quantities are valid and not negative, and that requests are within limits."""
    errors: list[FieldError] = []
    values: dict[tuple[str, str], Any] = {}
    for section in ("limits", "requests"):
        for name, text in (resources.get(section) or {}).items():
            where = f"{path}.{section}[{name}]"
            try:
                value = values[section, name] = quantity.parse(text)
            except ValueError as error:
                errors.append(FieldError.invalid(where, text, str(error)))
                continue
            if value < 0:
                errors.append(FieldError.invalid(where, text, "must be greater than or equal to 0"))
    for (section, name), value in values.items():
        limit = values.get(("limits", name))
        if section == "requests" and limit is not None and value > limit:
            detail = f"must be less than or equal to {name} limit of {resources['limits'][name]}"
            errors.append(FieldError.invalid(f"{path}.requests", resources["requests"][name], detail))
    return errors


def _check_probe(probe: Object, path: str, *, needs_single_success: bool) -> list[FieldError]:
    """Returns the errors in a probe's handler, port, timings and thresholds."""
    handlers = [name for name in _HANDLERS if name in probe]
    errors = check_exec(probe, path)
    if not handlers:
        errors.append(FieldError.required(path, "must specify a handler type"))
    errors += [
        FieldError.forbidden(f"{path}.{extra}", "may not specify more than 1 handler type")
        for extra in handlers[1:]
    ]
    for name in (
        "initialDelaySeconds",
        "timeoutSeconds",
        "periodSeconds",
        "successThreshold",
        "failureThreshold",
    ):
        errors += check_not_negative(f"{path}.{name}", probe.get(name))
    if needs_single_success and probe.get("successThreshold") not in (None, 1):
        errors.append(FieldError.invalid(f"{path}.successThreshold", probe["successThreshold"], "must be 1"))
    for name in ("httpGet", "tcpSocket"):
        if name not in probe:
            continue
        port = probe[name].get("port")
        if port is None:
            errors.append(FieldError.required(f"{path}.{name}.port"))
        elif isinstance(port, int):
            errors += check_port_number(f"{path}.{name}.port", port)
        else:
            errors += check_port_name(f"{path}.{name}.port", port)
    return errors
