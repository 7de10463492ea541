"""How `faultlab witness` judges measurements. tests/e2e/test_network_faults.py takes real ones."""

import random
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest
from typer.testing import CliRunner

from faultlab_chaos.contract.metering import Count, Flow, MeterReading, MeterReadings
from faultlab_chaos.contract.observation import Observation, Observe
from faultlab_chaos.contract.traffic import BYPASS_PREFIX, Arrival, Outcomes
from faultlab_cli.errors import CliError
from faultlab_cli.main import app
from faultlab_cli.witness import claims, links, manifests, run
from faultlab_cli.witness.claims import LinkClaim
from faultlab_cli.witness.cluster import locate
from faultlab_cli.witness.experiments import Witness
from faultlab_cli.witness.findings import combine_verdicts
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.faults.network import probes

from tests.support.sentences import mentions

BEFORE, BEGAN, NOW = "2030-01-01T11:00:00Z", "2030-01-01T12:00:00Z", "2030-01-01T12:00:30Z"


def measured(link: LinkClaim, sent: int = 1000) -> dict[str, float]:
    """Returns the figures of a link that behaves like this."""
    chance, arrivals = random.Random(1), []
    for number in range(sent):
        delay_ns = int((link.delay_ms + chance.uniform(-1, 1) * link.jitter_ms) * 1e6)
        arrival = Arrival(number, 0, delay_ns, chance.random() >= link.corrupt)
        arrivals += [arrival] * (chance.random() >= link.loss) * (1 + (chance.random() < link.duplicate))
    return links.summarize(arrivals, sent, LinkClaim())


@pytest.mark.parametrize(
    "claim",
    [
        LinkClaim(90, 90),
        LinkClaim(10),
        LinkClaim(loss=0.1),
        LinkClaim(loss=1),
        LinkClaim(duplicate=0.4),
        LinkClaim(corrupt=0.4),
    ],
    ids=str,
)
def test_an_effect_is_confirmed_only_at_its_claimed_size(claim: LinkClaim) -> None:
    actual = (claim, LinkClaim(*(share / 2 for share in claim)), LinkClaim())
    verdicts = [
        combine_verdicts(links.judge_effects(measured(effects), claim, same_clock=True)) for effects in actual
    ]
    assert verdicts == ["confirmed", "mismatch", "mismatch"]
    assert combine_verdicts(links.judge_effects(measured(claim), LinkClaim(), same_clock=True)) == "mismatch"


@pytest.mark.parametrize(
    ("claim", "actual", "verdict"),
    [
        (LinkClaim(loss=0.001), LinkClaim(loss=0.001), "inconclusive"),
        (LinkClaim(50), LinkClaim(loss=1), "inconclusive"),
        (LinkClaim(corrupt=0.4), LinkClaim(loss=0.4), "mismatch"),
        (LinkClaim(), LinkClaim(0.1), "confirmed"),
    ],
)
def test_weak_evidence_and_other_effects_confirm_nothing(
    claim: LinkClaim, actual: LinkClaim, verdict: str
) -> None:
    assert combine_verdicts(links.judge_effects(measured(actual), claim, same_clock=True)) == verdict


@pytest.mark.parametrize(
    ("forth", "back", "verdict"),
    [(50, 0, "confirmed"), (50, -50, "mismatch"), (80, -30, "inconclusive"), (0, 50, "mismatch")],
)
def test_an_offset_between_clocks_is_not_taken_for_delay(forth: float, back: float, verdict: str) -> None:
    figures = measured(LinkClaim(forth)) | {"reverseDelayMs": back}
    assert combine_verdicts(links.judge_effects(figures, LinkClaim(50), same_clock=False)) == verdict


@pytest.mark.parametrize(
    ("sent_ms", "received_ms", "verdict"),
    [(3, 10, "confirmed"), (3, 3, "mismatch"), (10, 10, "inconclusive")],
)
def test_a_rate_is_judged_only_if_more_was_offered(sent_ms: int, received_ms: int, verdict: str) -> None:
    arrivals = [Arrival(n, n * sent_ms * 10**6, n * received_ms * 10**6) for n in range(100)]
    figures = measured(LinkClaim()) | links.summarize_rate(arrivals, 10_000)
    assert (
        combine_verdicts(links.judge_effects(figures, LinkClaim(bits_per_s=1e6), same_clock=True)) == verdict
    )


def through_a_token_bucket(bits_per_s: float, burst_bytes: int) -> Any:
    """Stands in for `probes.send`: a link as the kernel's tbf shapes it, with a long queue."""

    async def send(_agents: Any, sent: Any, wait_ms: int) -> list[list[Arrival]]:
        (probe,) = sent
        frame_bits, gap_s = (probe.size_bytes + 42) * 8, (probe.gap_us + 60) / 1e6
        arrivals = []
        for number in range(probe.datagrams):
            left_s = max(number * gap_s, ((number + 1) * frame_bits - burst_bytes * 8) / bits_per_s)
            if left_s < probe.datagrams * gap_s + wait_ms / 1000:
                arrivals.append(Arrival(number, int(number * gap_s * 1e9), int(left_s * 1e9)))
        return [arrivals]

    return send


@pytest.mark.parametrize(
    ("rate", "buffer", "verdicts"),
    [
        ("1kbps", 10_000, ["confirmed", "mismatch", "mismatch"]),
        ("32kbit", 10_000, ["confirmed", "mismatch", "mismatch"]),
        ("1mbit", 1_000_000, ["confirmed", "mismatch", "mismatch"]),
        ("1kbps", 100_000, ["inconclusive"] * 3),
        ("100mbit", 10_000_000, ["inconclusive"] * 3),
    ],
)
async def test_a_bandwidth_is_measured_once_its_buffer_is_used_up(
    rate: str, buffer: int, verdicts: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """The link has the claimed rate, twice as much, and no limit."""
    spec = {
        "selector": {},
        "mode": "one",
        "action": "bandwidth",
        "bandwidth": {"rate": rate, "buffer": buffer},
    }
    claim = manifests.parse(
        {"kind": "NetworkChaos", "metadata": {"name": "x"}, "spec": spec}
    ).spec.link_claim()
    cluster: Any = FakeCluster({}, {})
    found = []
    for factor in (1, 2, 1000):
        monkeypatch.setattr(probes, "send", through_a_token_bucket(claim.bits_per_s * factor, buffer))
        found.append(await links.witness_link(cluster, *map(locate, cluster.pods), claim))
    assert [finding.verdict for finding in found] == verdicts
    assert mentions(found[0].measured, "too long", "buffer") == (verdicts[0] == "inconclusive")


@pytest.mark.parametrize(
    ("dropped_by", "verdict"),
    [("the target", "confirmed"), ("a NetworkFault", "confirmed"), ("a NetworkPolicy", "inconclusive")],
)
async def test_a_partition_needs_proof_that_the_network_delivers(dropped_by, verdict, monkeypatch) -> None:
    counts = [Count(False, 48, 5)]  # The pods' own datagrams.

    async def send(_agents: Any, sent: list[probes.Probe], _wait_ms: int) -> list[list[Arrival]]:
        counts.extend(Count(False, probe.size_bytes, 1) for probe in sent if dropped_by == "the target")
        passes = dropped_by == "a NetworkFault"
        return [[Arrival(0, 0, 0)] * (passes and probe.marking == BYPASS_PREFIX) for probe in sent]

    async def read_meter(*_: object) -> MeterReadings:
        flow = Flow("192.0.2.1", 0, False, tuple(counts), protocol="udp")
        return MeterReadings({"pod-1": MeterReading((flow,))})

    cluster: Any = FakeCluster({}, {})
    cluster.post = read_meter
    monkeypatch.setattr(probes, "send", send)
    finding = await links.witness_link(cluster, *map(locate, cluster.pods), LinkClaim(loss=1))
    assert finding.verdict == verdict


class FakeCluster:
    """Has a pod for each given answer of the agent."""

    capacity: float | None = None
    owner: dict[str, Any] | None = None

    def __init__(self, *answers: Any, control: Any = None) -> None:
        self.answers = {f"pod-{index}": response for index, response in enumerate(answers)} | {
            "control": control
        }
        self.pods = [self._pod(f"pod-{index}") for index in range(len(answers))]

    def _pod(self, name: str) -> dict[str, Any]:
        container = {"name": "main", "containerID": name, "state": {"running": {}}}
        return {
            "metadata": {"name": name, "namespace": "lab", "creationTimestamp": BEFORE},
            "spec": {"nodeName": name, "containers": [{"name": "main"}]},
            "status": {"podIP": "192.0.2.1", "containerStatuses": [container]},
        }

    def select(self, selector: manifests.Selector, _namespace: str) -> list[dict[str, Any]]:
        return [pod for pod in self.pods if pod["metadata"]["name"] in selector.pods.get("lab", self.answers)]

    def find_controller(self, _pod: dict[str, Any]) -> dict[str, Any] | None:
        return self.owner

    def find_operator_pod(self) -> Any:
        return locate(self._pod("control"))

    def add_sidecar(self, answer: Any) -> None:
        """Gives the first pod a native sidecar."""
        self.answers["sidecar"] = answer
        self.pods[0]["spec"]["initContainers"] = [{"name": "sidecar", "restartPolicy": "Always"}]
        status = {"name": "sidecar", "containerID": "sidecar", "state": {"running": {}}}
        self.pods[0]["status"]["initContainerStatuses"] = [status]

    def read_node_memory_bytes(self, _name: str) -> float | None:
        return self.capacity

    async def post(self, node: str, _path: str, request: Any, *_: object) -> Any:
        answer = self.answers[request.pod.container_id if isinstance(request, Observe) else node]
        if answer is None:
            raise AgentError("no agent")
        return Observation(figures=answer) if isinstance(answer, dict) else answer


async def verdict_on(cluster: Any, kind: str, chosen: str = "", **spec: Any) -> str:
    document = {
        "kind": kind,
        "metadata": {"name": "x", "creationTimestamp": BEGAN},
        "spec": {"selector": {}, "mode": "one", **spec},
        "status": {"experiment": {"containerRecords": [{"id": f"lab/{chosen}/main"}] if chosen else None}},
    }
    witness = Witness(cluster, manifests.parse(document), "lab", None, ())
    return (await witness.report(lambda: datetime.fromisoformat(NOW))).verdict


@pytest.mark.parametrize(
    ("offsets", "spec", "verdict"),
    [
        ((60, 0), {}, "confirmed"),
        ((60, 60), {}, "mismatch"),
        ((0, None), {}, "inconclusive"),
        ((), {}, "inconclusive"),
        ((60, 0), {"mode": "all"}, "mismatch"),
        ((60, 60, 0, 0), {"mode": "fixed-percent", "value": "50"}, "confirmed"),
        ((60, 60, 0), {"mode": "fixed-percent", "value": "50"}, "confirmed"),
        ((60, 0, 0), {"mode": "fixed-percent", "value": "50"}, "mismatch"),
        ((60, 60, 0), {"mode": "random-max-percent", "value": "50"}, "confirmed"),
        ((60, 60, 60), {"mode": "random-max-percent", "value": "50"}, "mismatch"),
        ((0, 0, 0), {"mode": "random-max-percent", "value": "50"}, "inconclusive"),
        ((60, 0, 0), {"mode": "fixed-percent", "value": "50", "scheduler": {"cron": "@daily"}}, "confirmed"),
        ((60, 0), {"chosen": "pod-1"}, "mismatch"),
        ((0,), {"duration": "10s"}, "inconclusive"),
        ((60,), {"duration": "10s"}, "mismatch"),
    ],
)
async def test_the_right_pods_must_show_the_effect_at_the_right_time(
    offsets: tuple, spec: dict, verdict: str
) -> None:
    cluster = FakeCluster(*(None if offset is None else {"wall": offset} for offset in offsets))
    assert await verdict_on(cluster, "TimeChaos", timeOffset="1m", **spec) == verdict


SLOW, EIO = {"action": "latency", "delay": "100ms"}, {"action": "fault", "errno": 5, "percent": 50}
CPU, MEMORY = {"stressors": {"cpu": {"workers": 1}}}, {"stressors": {"memory": {"size": "200MB"}}}
RESOLVED, FAILED = Outcomes(("ok",), ("192.0.2.1",)), Outcomes(("servfail",), ("",))


@pytest.mark.parametrize(
    ("kind", "spec", "confirming", "contradicting", "unclear"),
    [
        ("IOChaos", SLOW, {"read.calls": 10, "read.seconds": 1}, {"read.calls": 9, "read.seconds": 0.01}, {}),
        ("IOChaos", EIO, {"write.calls": 200, "write.EIO": 96}, {"write.calls": 200}, {"write.calls": 2}),
        ("StressChaos", CPU, *({"stoppedShare": 0, "foreignCores": cores} for cores in (0.98, 0, 0.5))),
        ("StressChaos", MEMORY, {"foreignBytes": 205e6}, {"foreignBytes": 0}, {}),
        ("PodChaos", {"action": "pod-failure"}, Observation(running=False), {"stoppedShare": 0}, None),
        ("DNSChaos", {"action": "error"}, FAILED, RESOLVED, None),
        ("DNSChaos", {"action": "random"}, Outcomes(("ok",), ("192.0.2.9",)), RESOLVED, None),
    ],
)
async def test_each_kind_has_three_verdicts(
    kind: str, spec: dict, confirming: Any, contradicting: Any, unclear: Any
) -> None:
    clusters = (
        FakeCluster(responses, control=RESOLVED) for responses in (confirming, contradicting, unclear)
    )
    assert [await verdict_on(cluster, kind, **spec) for cluster in clusters] == [
        "confirmed",
        "mismatch",
        "inconclusive",
    ]


SHIFT, FAILURE = {"timeOffset": "1m"}, {"action": "pod-failure"}
SHIFTED, RIGHT, STOPPED, RUNNING = {"wall": 60}, {"wall": 0}, {"stoppedShare": 1}, {"stoppedShare": 0}


@pytest.mark.parametrize(
    ("spec", "main", "sidecar", "verdict"),
    [
        (SHIFT, RIGHT, SHIFTED, "confirmed"),
        (SHIFT, RIGHT, None, "mismatch"),
        (SHIFT | {"chosen": "pod-0"}, RIGHT, SHIFTED, "mismatch"),
        (SHIFT | {"containerNames": ["sidecar", "of-other-pods"]}, RIGHT, SHIFTED, "confirmed"),
        (SHIFT | {"containerNames": ["sidecar", "main"]}, RIGHT, SHIFTED, "mismatch"),
        (SHIFT | {"containerNames": ["unknown"]}, SHIFTED, SHIFTED, "inconclusive"),
        (FAILURE, STOPPED, RUNNING, "mismatch"),
        (FAILURE, STOPPED, STOPPED, "confirmed"),
    ],
)
async def test_all_containers_are_looked_at(spec: dict, main: Any, sidecar: Any, verdict: str) -> None:
    cluster = FakeCluster(main)
    cluster.add_sidecar(sidecar)
    assert await verdict_on(cluster, "PodChaos" if "action" in spec else "TimeChaos", **spec) == verdict


@pytest.mark.parametrize(
    ("size", "capacity", "held", "verdict"),
    [
        ("25%", 16e9, 4e9, "confirmed"),
        ("25%", 16e9, 2e9, "mismatch"),
        ("25%", None, 2e9, "inconclusive"),
        ("75%", 16e9, 0, "inconclusive"),
        ("", 16e9, 0, "inconclusive"),
    ],
)
async def test_a_percentage_of_memory_is_one_of_the_node(
    size: str, capacity: float | None, held: float, verdict: str
) -> None:
    cluster = FakeCluster({"foreignBytes": held})
    cluster.capacity = capacity
    cluster.pods[0]["spec"]["containers"][0]["resources"] = {"limits": {"memory": "8G"}}
    assert await verdict_on(cluster, "StressChaos", stressors={"memory": {"size": size}}) == verdict


async def test_a_name_that_resolves_for_nobody_proves_nothing() -> None:
    assert await verdict_on(FakeCluster(FAILED, control=FAILED), "DNSChaos", action="error") == "inconclusive"


@pytest.mark.parametrize(("ended", "verdict"), [(NOW, "confirmed"), (BEFORE, "mismatch")])
async def test_only_a_kill_after_the_experiment_began_counts(ended: str, verdict: str) -> None:
    cluster = FakeCluster({})
    cluster.pods[0]["status"]["containerStatuses"][0]["lastState"] = {"terminated": {"finishedAt": ended}}
    assert await verdict_on(cluster, "PodChaos", action="container-kill") == verdict


OLD, NEW = {}, {"creationTimestamp": "2030-01-01T12:00:10Z"}
LEAVING = {"deletionTimestamp": "2030-01-01T12:00:40Z", "deletionGracePeriodSeconds": 30}
LEFT_BEFORE = LEAVING | {"deletionGracePeriodSeconds": 600}


def replicas(*pods: dict[str, Any], kind: str = "ReplicaSet", **owner: Any) -> FakeCluster:
    cluster = FakeCluster(*({} for _ in pods))
    cluster.owner = {"kind": kind, "metadata": {"creationTimestamp": BEFORE, "generation": 1, **owner}}
    for pod, metadata in zip(cluster.pods, pods, strict=True):
        pod["metadata"] |= {"ownerReferences": [{"uid": "owner"}], **metadata}
        pod["status"]["containerStatuses"][0]["lastState"] = {"terminated": {"finishedAt": NOW}}
    return cluster


@pytest.mark.parametrize(
    ("cluster", "verdict"),
    [
        (replicas(OLD, NEW), "confirmed"),
        (replicas(OLD, LEAVING), "confirmed"),
        (replicas(OLD, LEAVING, NEW), "confirmed"),
        (replicas(OLD), "mismatch"),
        (replicas(OLD, LEFT_BEFORE), "mismatch"),
        (replicas(NEW, NEW), "mismatch"),
        (replicas(NEW, **NEW), "mismatch"),
        (replicas(NEW, creationTimestamp=BEGAN), "confirmed"),
        (replicas(NEW, creationTimestamp=BEGAN, generation=2), "inconclusive"),
        (replicas(NEW, kind="StatefulSet", creationTimestamp=BEGAN), "inconclusive"),
    ],
)
async def test_a_pod_kill_is_a_deletion_and_counts_once(cluster: FakeCluster, verdict: str) -> None:
    """Every container has also been restarted, which does not count."""
    assert await verdict_on(cluster, "PodChaos", action="pod-kill") == verdict


@pytest.mark.parametrize(
    ("created", "since", "verdict"),
    [
        (BEGAN, None, "confirmed"),
        ("2030-01-01T11:50:00Z", None, "inconclusive"),
        ("2030-01-01T11:50:00Z", "2030-01-01T11:49:00Z", "confirmed"),
        (BEGAN, NOW, "mismatch"),
    ],
)
async def test_a_kill_that_is_not_applied_counts_for_a_minute_or_since_a_given_time(
    created: str, since: str | None, verdict: str
) -> None:
    spec = {"selector": {}, "mode": "one", "action": "pod-kill"}
    experiment = manifests.parse({"kind": "PodChaos", "metadata": {"generateName": "x-"}, "spec": spec})
    cluster: Any = replicas(OLD, {"creationTimestamp": created})
    witness = Witness(cluster, experiment, "lab", None, (), datetime.fromisoformat(since) if since else None)
    report = await witness.report(lambda: datetime.fromisoformat(NOW))
    assert (report.verdict, "--since" in report.summary) == (verdict, verdict == "inconclusive")


@pytest.mark.parametrize(
    ("correlation", "loss", "verdict"),
    [
        ("25", 0.25, "confirmed"),
        ("25", 0.17, "confirmed"),
        ("25", 0.5, "mismatch"),
        ("25", 0, "mismatch"),
        ("90", 0, "inconclusive"),
        ("0", 0.17, "mismatch"),
    ],
)
def test_a_correlated_loss_may_be_as_written_or_as_netem_makes_it(
    correlation: str, loss: float, verdict: str
) -> None:
    fields = {
        "selector": {},
        "mode": "one",
        "action": "loss",
        "loss": {"loss": "25", "correlation": correlation},
    }
    spec = manifests.parse({"kind": "NetworkChaos", "metadata": {"name": "x"}, "spec": fields}).spec
    figures = measured(LinkClaim(loss=loss), 4000)
    found, remark = links.judge_amounts(
        figures, spec.link_claim(), spec.compute_adjusted_shares(), same_clock=True
    )
    assert (found, "17 %" in remark) == (verdict, correlation == "25")


def test_units_are_those_of_go_and_tc() -> None:
    assert claims.parse_seconds("-10m1.5ms", signed=True) == -600.0015
    assert claims.parse_bit_rate("125kbps") == claims.parse_bit_rate("1Mbit") == 1e6
    assert claims.parse_size_bytes("1GiB") == 2**30


@pytest.mark.parametrize(
    ("attempt", "message"),
    [
        (lambda: claims.parse_seconds("50"), "not a duration"),
        (lambda: claims.parse_share("101"), "not a percentage"),
        (lambda: claims.parse_bit_rate("0kbit"), "not a rate"),
        (lambda: run.WitnessRequest.from_arguments(["demo-0"], LinkClaim(), None, ()), "give two pods"),
        (lambda: run.WitnessRequest.from_arguments(["podchaos/x"], LinkClaim(5), None, ()), "need two pods"),
        (
            lambda: run.WitnessRequest.from_arguments(["podchaos/x"], LinkClaim(), None, (), since="noon"),
            "write for example 30s",
        ),
        (
            lambda: run.WitnessRequest.from_arguments(["a", "b"], LinkClaim(), None, (), step="x"),
            "belong to a manifest",
        ),
        (
            lambda: manifests.parse({"kind": "PodChaos", "metadata": {"name": "x"}, "spec": []}),
            "invalid PodChaos",
        ),
    ],
)
def test_bad_input_is_explained(attempt: Any, message: str) -> None:
    with pytest.raises(CliError, match=message):
        attempt()


def test_two_files_are_not_pods_and_what_is_left_out_is_named(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    head = f"apiVersion: {manifests.API_VERSION}\nmetadata: {{name: x}}\n"
    (tmp_path / "a.yaml").write_text(
        f"{head}kind: PodChaos\nspec: {{action: pod-kill, mode: one, selector: {{}}}}"
    )
    (tmp_path / "b.yaml").write_text(f"{head}kind: Schedule")
    request = run.WitnessRequest.from_arguments(
        [str(file) for file in tmp_path.iterdir()], LinkClaim(), None, ()
    )
    assert ([manifest.kind for manifest in request.manifests], request.pods) == (["PodChaos"], ())
    assert "Schedule x cannot be measured" in capsys.readouterr().err


@pytest.mark.parametrize("command", [["witness", "a", "b"], ["doctor", "--faults"]], ids=" ".join)
def test_without_a_world_the_exit_code_is_not_that_of_a_finding(
    command: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("FAULTLAB_HOME", str(tmp_path))
    error = CliRunner().invoke(app, command).exception
    assert isinstance(error, CliError)
    assert (error.code, "not running" in str(error)) == (2, True)
