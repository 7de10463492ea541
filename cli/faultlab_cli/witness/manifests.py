"""The fields of Chaos Mesh's manifests (chaos-mesh.org/v1alpha1) that say what to measure, and where."""

import math
import re
from collections.abc import Callable
from datetime import datetime, timedelta
from functools import partial
from typing import Annotated, Any, Final, Literal

import msgspec

from faultlab.text import join_names
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import Document
from faultlab_cli.witness.claims import (
    LinkClaim,
    parse_bit_rate,
    parse_seconds,
    parse_share,
    parse_size_bytes,
)
from faultlab_cli.witness.http_spec import HttpSpec
from faultlab_cli.witness.netem import AdjustedShare, compute_effective_share

API_VERSION: Final = "chaos-mesh.org/v1alpha1"
ACTIONS: Final = {
    "NetworkChaos": ("netem", "delay", "loss", "duplicate", "corrupt", "partition", "bandwidth"),
    "PodChaos": ("pod-kill", "pod-failure", "container-kill"),
    "TimeChaos": ("",),
    "IOChaos": ("latency", "fault", "attrOverride", "mistake"),
    "StressChaos": ("",),
    "DNSChaos": ("error", "random"),
    "HTTPChaos": ("",),
}
_VERBATIM_FIELDS: Final = frozenset(
    {
        "labels",
        "annotations",
        "pods",
        *("headers", "request_headers", "response_headers", "queries"),
        *(f"{prefix}Selectors" for prefix in ("label", "annotation", "field", "node")),
    }
)
"""Maps with the user's own keys, which are not normalized: dropping an empty value would select more pods."""
_NUMERIC_STRING_FIELDS: Final = frozenset(
    {"value", "correlation", "loss", "duplicate", "corrupt", "reorder", "jitter"}
)
"""Numbers that Chaos Mesh wants as strings, and people often write without quotes."""
_COMMON_FIELDS: Final = ("selector", "mode", "value", "duration", "remoteCluster", "scheduler")
_WITH_PORT: Final = re.compile(r"(?:\[(.+)]|([^:]+)):([0-9]{1,5})")
type Time = Annotated[datetime, msgspec.Meta(tz=True)]


class _ManifestStruct(msgspec.Struct, frozen=True, rename="camel"):
    pass


class Expression(_ManifestStruct, frozen=True):
    key: str
    operator: Literal["In", "NotIn", "Exists", "DoesNotExist"]
    values: tuple[str, ...] = ()


class Selector(_ManifestStruct, frozen=True):
    namespaces: tuple[str, ...] = ()
    pods: dict[str, tuple[str, ...]] = {}
    label_selectors: dict[str, str] = {}
    expression_selectors: tuple[Expression, ...] = ()
    annotation_selectors: dict[str, str] = {}
    field_selectors: dict[str, str] = {}
    node_selectors: dict[str, str] = {}
    nodes: tuple[str, ...] = ()
    pod_phase_selectors: tuple[str, ...] = ()


class Selection(_ManifestStruct, frozen=True):
    """A selector, with the `mode` and `value` that say how many of its pods are affected."""

    selector: Selector
    mode: Literal["one", "all", "fixed", "fixed-percent", "random-max-percent"]
    value: str = ""

    def compute_bounds(self, candidates: int, rounds_up: bool = True) -> tuple[int, int]:
        """Returns how many of the candidates are affected at least and at most.

        Raises CliError if the mode needs a `value` and that is not a number.
        """
        if self.mode in ("one", "all"):
            return (1, 1) if self.mode == "one" else (candidates, candidates)
        if not (self.value.isdecimal() and len(self.value) < 10):
            raise CliError(f'mode {self.mode} needs a number, such as value: "2"')
        round_count = math.ceil if rounds_up else math.floor
        maximum = int(self.value) if self.mode == "fixed" else round_count(candidates * int(self.value) / 100)
        maximum = max(1, min(maximum, candidates))
        return (1 if self.mode == "random-max-percent" else maximum), maximum


class _Reorder(_ManifestStruct, frozen=True):
    reorder: str = "0"
    correlation: str = "0"
    gap: Annotated[int, msgspec.Meta(ge=0)] = 0


class _Netem(_ManifestStruct, frozen=True):
    """Any of `delay`, `loss`, `duplicate`, `corrupt`, `rate` and `bandwidth`."""

    latency: str = "0"
    jitter: str = "0"
    reorder: _Reorder = _Reorder()
    loss: str = "0"
    duplicate: str = "0"
    corrupt: str = "0"
    correlation: str = "0"
    rate: str = ""
    buffer: Annotated[int, msgspec.Meta(ge=0)] = 0


class _Scheduler(_ManifestStruct, frozen=True):
    cron: str = ""


class Stressor(_ManifestStruct, frozen=True):
    workers: Annotated[int, msgspec.Meta(ge=1)] = 1
    load: Annotated[int, msgspec.Meta(ge=0, le=100)] = 100
    size: str = ""
    """The amount of memory. A percentage refers to the node's memory."""
    options: tuple[str, ...] = ()


class _Stressors(_ManifestStruct, frozen=True):
    cpu: Stressor | None = None
    memory: Stressor | None = None


class Spec(Selection, frozen=True):
    """The spec of an experiment, with the fields of all kinds."""

    action: str = ""
    duration: str = ""
    container_names: tuple[str, ...] = ()
    remote_cluster: str = ""
    grace_period: Annotated[int, msgspec.Meta(ge=0)] = 0
    """The grace period of a pod-kill, in seconds."""

    scheduler: _Scheduler | None = None
    """The schedule. Only Chaos Mesh 1 has this field and `container_name`."""
    container_name: str = ""

    target: Selection | None = None
    direction: Literal["to", "from", "both"] = "to"
    external_targets: tuple[str, ...] = ()
    delay: _Netem | str = _Netem()
    """The delay: an object for NetworkChaos, and a string for IOChaos."""
    loss: _Netem = _Netem()
    duplicate: _Netem = _Netem()
    corrupt: _Netem = _Netem()
    rate: _Netem = _Netem()
    bandwidth: _Netem = _Netem()

    time_offset: str = ""
    clock_ids: tuple[str, ...] = ()

    volume_path: str = "/"
    path: str = ""
    methods: tuple[str, ...] = ()
    percent: Annotated[int, msgspec.Meta(ge=0, le=100)] = 100
    errno: int = 0

    stressors: _Stressors = _Stressors()
    patterns: tuple[str, ...] = ()

    http: HttpSpec | None = None
    """The fields specific to an HTTPChaos, several of which mean something else in the other kinds."""

    @property
    def hits_all_containers(self) -> bool:
        """Whether the action hits all containers of a pod, because Chaos Mesh ignores `containerNames` for
        it.
        """
        return self.action in ("pod-kill", "pod-failure")

    @property
    def containers(self) -> tuple[str, ...]:
        """The names in `containerNames`, or else the single `containerName`, or else none."""
        return self.container_names or ((self.container_name,) if self.container_name else ())

    @property
    def rounds_up(self) -> bool:
        """Whether a percentage of pods is rounded up. Chaos Mesh 1 rounded down."""
        return self.scheduler is None

    def compute_adjusted_shares(self) -> dict[str, AdjustedShare]:
        """Returns the shares that a `correlation` or a `gap` changes, by their field name in a LinkClaim."""
        if self.action in ("partition", "bandwidth") or isinstance(self.delay, str):
            return {}
        reorder = self.delay.reorder
        settings = {
            "loss": ("loss.loss", self.loss.loss, self.loss.correlation, 0),
            "duplicate": ("duplicate.duplicate", self.duplicate.duplicate, self.duplicate.correlation, 0),
            "corrupt": ("corrupt.corrupt", self.corrupt.corrupt, self.corrupt.correlation, 0),
            "undelayed": ("delay.reorder.reorder", reorder.reorder, reorder.correlation, reorder.gap),
        }
        adjusted = {}
        for name, (field, text, correlation, gap) in settings.items():
            written = parse_share(text)
            effective = compute_effective_share(written, parse_share(correlation), gap)
            if effective != written:
                causes = [f"correlation: {correlation}"] if parse_share(correlation) else []
                causes += [f"gap: {gap}"] if gap > 1 else []
                adjusted[name] = AdjustedShare(field, join_names(causes), written, effective)
        return adjusted

    def link_claim(self) -> LinkClaim:
        """Returns what a NetworkChaos claims to do to a link; a partition is total loss.

        The shares are as written; see `compute_adjusted_shares`. Raises CliError if `delay` is not an object.
        """
        if self.action == "partition":
            return LinkClaim(loss=1)
        if self.action == "bandwidth":
            return LinkClaim(
                bits_per_s=parse_bit_rate(self.bandwidth.rate), burst_bytes=self.bandwidth.buffer
            )
        if isinstance(self.delay, str):
            raise CliError("the delay of a NetworkChaos is an object: write delay: {latency: 50ms}")
        undelayed = parse_share(self.delay.reorder.reorder)
        if undelayed == 1:  # Only the gap leaves packets to delay.
            undelayed /= max(1, self.delay.reorder.gap)
        return LinkClaim(
            delay_ms=parse_seconds(self.delay.latency) * 1000,
            jitter_ms=parse_seconds(self.delay.jitter) * 1000,
            loss=parse_share(self.loss.loss),
            duplicate=parse_share(self.duplicate.duplicate),
            corrupt=parse_share(self.corrupt.corrupt),
            undelayed=undelayed,
            bits_per_s=parse_bit_rate(self.rate.rate) if self.rate.rate else 0,
        )


class _Metadata(_ManifestStruct, frozen=True):
    name: str = ""
    generate_name: str = ""
    namespace: str = ""
    creation_timestamp: Time | None = None
    annotations: dict[str, str] = {}


class _Record(_ManifestStruct, frozen=True):
    id: str
    """NAMESPACE/POD, or NAMESPACE/POD/CONTAINER."""
    selector_key: str = "."


class _Progress(_ManifestStruct, frozen=True):
    container_records: tuple[_Record, ...] | None = None


class _Status(_ManifestStruct, frozen=True):
    experiment: _Progress = _Progress()


class Experiment(_ManifestStruct, frozen=True):
    kind: str
    metadata: _Metadata
    spec: Spec
    status: _Status = _Status()

    @property
    def name(self) -> str:
        """The manifest's name, or its `generateName` if it has no name."""
        return self.metadata.name or self.metadata.generate_name

    @property
    def kills(self) -> bool:
        """Whether the experiment kills pods or containers, and so acts once and not for a duration."""
        return self.spec.action in ("pod-kill", "container-kill")

    def list_chosen_pods(self, selector_key: str) -> dict[str, tuple[str, ...]]:
        """Returns the names of the pods that Chaos Mesh says it chose for this selector key, by namespace."""
        pods: dict[str, dict[str, None]] = {}
        for record in self.status.experiment.container_records or ():
            if record.selector_key == selector_key:
                namespace, _, rest = record.id.partition("/")
                pods.setdefault(namespace, {})[rest.partition("/")[0]] = None
        return {namespace: tuple(names) for namespace, names in pods.items()}

    def list_chosen_containers(self, namespace: str, pod: str) -> tuple[str, ...]:
        """Returns the containers of a pod that Chaos Mesh says it chose."""
        prefix = f"{namespace}/{pod}/"
        records = self.status.experiment.container_records or ()
        return tuple(record.id.removeprefix(prefix) for record in records if record.id.startswith(prefix))

    def explain_inactive(self, now: datetime) -> str:
        """Returns why the experiment should have no effect at this time, or an empty string if it should."""
        if self.metadata.annotations.get("experiment.chaos-mesh.org/pause") == "true":
            return "it is paused"
        began = self.metadata.creation_timestamp
        duration = self.spec.duration
        if (
            began
            and duration
            and not self.kills
            and (now - began) / timedelta(seconds=1) > parse_seconds(duration)
        ):
            return f"its duration of {duration} is over"
        return ""


class _HttpChaos(_ManifestStruct, frozen=True):
    spec: HttpSpec


def normalize(document: Document) -> Document:
    """Returns the manifest without nulls and empty strings, which Chaos Mesh reads as absent.

    It also updates the old spelling `IoChaos`.
    """
    tidied: Document = _tidy(document)
    return tidied | {"kind": "IOChaos"} if tidied.get("kind") == "IoChaos" else tidied


def _tidy(value: Any, name: str = "") -> Any:
    """Drops nulls and empty strings, and turns numbers into strings where Chaos Mesh wants that.

    `name` is the name of the field that has this value.
    """
    if name in _VERBATIM_FIELDS:
        return value
    if isinstance(value, dict):
        return {key: _tidy(inner, key) for key, inner in value.items() if inner not in (None, "")}
    if isinstance(value, list):
        return [_tidy(inner) for inner in value]
    return str(value) if name in _NUMERIC_STRING_FIELDS and type(value) in (int, float) else value


def parse(document: Document) -> Experiment:
    """Parses an experiment's manifest.

    Raises CliError for an invalid field, action or quantity, or a missing name.
    """
    try:
        experiment = _decode(normalize(document))
    except msgspec.ValidationError as error:
        raise CliError(f"invalid {document.get('kind')}: {error}") from error
    if not experiment.name:
        raise CliError(f"invalid {experiment.kind}: it needs metadata.name or metadata.generateName")
    actions = ACTIONS[experiment.kind]
    if experiment.spec.action not in actions:
        raise CliError(
            f"{experiment.kind} {experiment.name} has the action {experiment.spec.action!r}: "
            f"expected {', '.join(filter(None, actions)) or 'none'}"
        )
    _check_units(experiment)
    return experiment


def _decode(document: Document) -> Experiment:
    """Converts a manifest into an Experiment, and puts an HTTPChaos's own fields into `spec.http`."""
    spec = document.get("spec")
    if document.get("kind") != "HTTPChaos" or not isinstance(spec, dict):
        return msgspec.convert(document, Experiment)
    common = {name: spec[name] for name in _COMMON_FIELDS if name in spec}
    experiment = msgspec.convert({**document, "spec": common}, Experiment)
    http = msgspec.convert(document, _HttpChaos, strict=False).spec  # Also numbers in quotes.
    return msgspec.structs.replace(experiment, spec=msgspec.structs.replace(experiment.spec, http=http))


def split_host_and_port(external_target: str) -> tuple[str, int]:
    """Splits an entry of `externalTargets`. The port is 0 if it has none."""
    match = _WITH_PORT.fullmatch(external_target.strip())
    return (match[1] or match[2], int(match[3])) if match else (external_target.strip(), 0)


def _check_units(experiment: Experiment) -> None:
    """Parses every quantity of the spec once, and raises a CliError that names the first invalid field."""
    spec = experiment.spec
    delay = experiment.spec.delay
    memory = experiment.spec.stressors.memory
    fields: list[tuple[str, str, Callable[[str], float]]] = [
        ("duration", spec.duration or "0", parse_seconds)
    ]
    if experiment.kind == "TimeChaos":
        fields.append(("timeOffset", spec.time_offset, partial(parse_seconds, signed=True)))
    if spec.action == "bandwidth":
        fields.append(("bandwidth.rate", spec.bandwidth.rate, parse_bit_rate))
    if spec.http and spec.http.delay:
        fields.append(("delay", spec.http.delay, parse_seconds))
    if spec.rate.rate:
        fields.append(("rate.rate", spec.rate.rate, parse_bit_rate))
    if memory and memory.size:
        fields.append(
            ("stressors.memory.size", memory.size, parse_share if "%" in memory.size else parse_size_bytes)
        )
    shares: dict[str, _Netem | _Reorder] = {
        "loss": spec.loss,
        "duplicate": spec.duplicate,
        "corrupt": spec.corrupt,
    }
    if isinstance(delay, str):
        fields.append(("delay", delay, parse_seconds))
    else:
        fields += [
            ("delay.latency", delay.latency, parse_seconds),
            ("delay.jitter", delay.jitter, parse_seconds),
        ]
        shares["delay.reorder"] = delay.reorder
    for path, settings in shares.items():
        name = path.rpartition(".")[2]
        fields += [
            (f"{path}.{field}", getattr(settings, field), parse_share) for field in (name, "correlation")
        ]
    for path, text, parse_quantity in fields:
        try:
            parse_quantity(text)
        except CliError as error:
            raise CliError(f"invalid {experiment.kind}: {path}: {error}") from error
