"""Finds the pods of a Chaos Mesh experiment, measures each, and judges the whole by its `mode`.

The experiment's status is trusted for one thing only: which pods were chosen. Without it, all candidates are
measured, and the right number of them must show the effect.
"""

import asyncio
from collections import defaultdict
from collections.abc import Awaitable, Callable, Sequence
from contextlib import nullcontext
from datetime import UTC, datetime, timedelta
from typing import Final

from faultlab.text import format_count
from faultlab_cli.cluster.kube import Document
from faultlab_cli.witness.cluster import WitnessCluster, locate
from faultlab_cli.witness.containers import KINDS, Target
from faultlab_cli.witness.external import witness_external
from faultlab_cli.witness.findings import Finding, Report, Result, Verdict, combine_verdicts, judge_count
from faultlab_cli.witness.http import witness_http
from faultlab_cli.witness.kills import LOOK_BACK, ExperimentStart, drop_replaced_pods, judge_pod_kill
from faultlab_cli.witness.links import witness_link
from faultlab_cli.witness.manifests import Experiment, Selection, Selector
from faultlab_operator.common.containers import list_container_names
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.faults.pods import PodLocation, explain_protection, locate_network

MAX_PODS: Final = 32
"""The most pods that are measured. A pod-kill has no limit, because it is judged from records alone."""
_MAX_CONCURRENT: Final = 3
_SAMPLED_PEERS: Final = 2
"""How many peers are measured for a NetworkChaos without a target, which affects the traffic to every pod."""
_RECOVERY_TIME: Final = timedelta(seconds=5)


class Witness:
    """Measures one experiment."""

    def __init__(
        self,
        cluster: WitnessCluster,
        experiment: Experiment,
        namespace: str,
        port: int | None,
        lookups: Sequence[str],
        since: datetime | None = None,
    ) -> None:
        """`since` is when the experiment began, if that is not the time at which it was applied."""
        self._since = since or experiment.metadata.creation_timestamp
        self._cluster = cluster
        self._experiment = experiment
        self._spec = experiment.spec
        self._namespace = experiment.metadata.namespace or namespace
        self._port = port
        self._lookups = lookups
        self._slots = asyncio.Semaphore(_MAX_CONCURRENT)
        self._senders: defaultdict[PodLocation, asyncio.Lock] = defaultdict(asyncio.Lock)
        self._findings: list[Finding] = []
        self._links: dict[tuple[PodLocation, PodLocation], asyncio.Task[Verdict]] = {}

    async def report(self, now: Callable[[], datetime] = lambda: datetime.now(UTC)) -> Report:
        """Measures the experiment, and returns its verdict with all findings.

        If the experiment is paused or over, an effect that remains is a mismatch, and a missing effect is
        inconclusive.
        """
        experiment = self._experiment
        spec = self._spec
        claim = (
            KINDS[experiment.kind].describe_claim(spec)
            if experiment.kind in KINDS
            else str(spec.http or spec.link_claim())
        )
        ended_earlier = experiment.explain_inactive(now() - _RECOVERY_TIME)
        start = (
            ExperimentStart(self._since) if self._since else ExperimentStart(now() - LOOK_BACK, assumed=True)
        )
        verdict, summary = await self._judge(start)
        findings = sorted(self._findings, key=lambda finding: finding.subject)
        if ended_earlier and any(finding.verdict == "confirmed" for finding in findings):
            verdict = "mismatch"
            summary = f"{ended_earlier}, but the effect is still there"
        elif verdict == "mismatch" and (ended := experiment.explain_inactive(now())):
            verdict = "inconclusive"
            summary = f"{summary}, but {ended}"
        if experiment.metadata.creation_timestamp is None:
            summary += "; the manifest is not applied in this cluster"
        if experiment.kills and start.assumed and verdict != "confirmed":
            verdict = "inconclusive"
            summary = f"{summary}, so say with --since when it began"
        name = f"{experiment.kind} {self._namespace}/{experiment.name}"
        return Report(name, verdict, claim, summary, findings)

    async def _judge(self, start: ExperimentStart) -> tuple[Verdict, str]:
        """Measures the selected pods, and judges whether as many show the effect as the `mode` demands.

        Returns the overall verdict, and a sentence that sums it up. The verdict is inconclusive for a remote
        cluster, or for no pods or too many.
        """
        spec = self._spec
        if spec.remote_cluster:
            return "inconclusive", f"it acts on the cluster {spec.remote_cluster}"
        selection = self._narrow_selection(spec, ".")
        pods = self._cluster.select(selection.selector, self._namespace)
        verdicts = self._judge_missing_pods(pods, selection.selector)
        if spec.action != "pod-kill":
            pods = [pod for pod in pods if not pod["metadata"].get("deletionTimestamp")]
        elif not selection.selector.pods:
            pods = drop_replaced_pods(pods, start)
        if not pods and not verdicts:
            return "inconclusive", "its selector matches no pod"
        if spec.action == "pod-kill":
            verdicts += [self._judge_pod_kill(pod, start) for pod in pods]
        elif len(pods) > MAX_PODS:
            return "inconclusive", f"its selector matches {len(pods)} pods; at most {MAX_PODS} are measured"
        elif self._experiment.kind in KINDS:
            verdicts += await asyncio.gather(*(self._measure_containers(pod, start) for pod in pods))
        elif self._experiment.kind == "HTTPChaos":
            verdicts += await asyncio.gather(*(self._measure_requests(pod, pods) for pod in pods))
        else:
            verdicts += await asyncio.gather(*map(self._measure_traffic, pods))
        minimum, maximum = selection.compute_bounds(len(verdicts), spec.rounds_up)
        expected = f"{minimum}" if minimum == maximum else f"{minimum} to {maximum}"
        confirmed = verdicts.count("confirmed")
        summary = f"found on {confirmed} of {format_count(len(verdicts), 'pod')}, expected on {expected}"
        if selection.mode == "random-max-percent" and not confirmed:
            return "inconclusive", f"{summary}, but Chaos Mesh can also draw no pod"
        # An effect in both directions also shows on the pods at the other end.
        return judge_count(verdicts, minimum, len(verdicts) if spec.direction == "both" else maximum), summary

    def _narrow_selection(self, selection: Selection, selector_key: str) -> Selection:
        """Returns a selection of the pods that Chaos Mesh chose, or `selection` if its status names none."""
        chosen = self._experiment.list_chosen_pods(selector_key)
        return Selection(Selector(pods=chosen), "all") if chosen else selection

    def _judge_missing_pods(self, pods: list[Document], selector: Selector) -> list[Verdict]:
        """Judges the pods that Chaos Mesh chose, or that are named for a pod-kill, and that do not exist.

        Records a finding for each, and returns their verdicts: confirmed for a chosen pod of a pod-kill,
        otherwise inconclusive.
        """
        present = {(pod["metadata"]["namespace"], pod["metadata"]["name"]) for pod in pods}
        named: set[tuple[str, str]] = set()
        for namespace, names in selector.pods.items():
            named.update((namespace, name) for name in names)
        deletes = self._spec.action == "pod-kill"
        if self._experiment.list_chosen_pods("."):
            result = Result("confirmed" if deletes else "inconclusive", "the pod is gone")
        elif deletes:
            result = Result("inconclusive", "there is no such pod, and perhaps there never was")
        else:
            return []
        return [self._record(Finding(name, result.verdict, result.measured)) for _, name in named - present]

    def _judge_pod_kill(self, pod: Document, start: ExperimentStart) -> Verdict:
        """Judges whether the experiment killed the pod, records the finding, and returns its verdict."""
        result = judge_pod_kill(pod, self._cluster.find_controller(pod), start)
        return self._record(
            Finding(pod["metadata"]["name"], result.verdict, result.measured, result.figures or {})
        )

    async def _measure_containers(self, pod: Document, start: ExperimentStart) -> Verdict:
        """Measures a pod's affected containers concurrently, and returns one verdict.

        If the experiment does not say which are hit, one confirmed container is enough.
        """
        metadata = pod["metadata"]
        present = list_container_names(pod)
        named = self._experiment.list_chosen_containers(metadata["namespace"], metadata["name"])
        named = () if self._spec.hits_all_containers else named or self._spec.containers
        # Chaos Mesh skips the names that a pod does not have.
        containers = [name for name in present if name in named] or named or present
        verdicts = await asyncio.gather(*(self._measure_container(pod, name, start) for name in containers))
        if named or self._spec.hits_all_containers:
            return combine_verdicts(verdicts)
        # Chaos Mesh takes the first container, and other tools another one.
        return "confirmed" if "confirmed" in verdicts else verdicts[0]

    async def _measure_container(self, pod: Document, container: str, start: ExperimentStart) -> Verdict:
        """Measures whether the Chaos Mesh experiment has its claimed effect on one container.

        The returned verdict names the pod, and also the container if the pod has several or the experiment
        selects containers.
        """
        subject = pod["metadata"]["name"]
        if self._spec.containers or len(list_container_names(pod)) > 1:
            subject += f"/{container}"
        target = Target(self._cluster, pod, container, start, self._lookups)
        return await self._run_measurement(
            subject, KINDS[self._experiment.kind].measure(self._experiment, target)
        )

    async def _measure_requests(self, pod: Document, selected: Sequence[Document]) -> Verdict:
        """Measures HTTP requests to the pod.

        Chaos Mesh also affects what a pod sends, so the requests come from a pod that is not selected.
        """

        async def measure() -> Result:
            assert self._spec.http is not None
            target = locate(pod)
            names = {selected_pod["metadata"]["name"] for selected_pod in selected}
            neighbours = self._cluster.select(Selector(), target.ref.namespace)
            locations = (
                locate_network(neighbour) for neighbour in neighbours if not explain_protection(neighbour)
            )
            others = (
                other for other in locations if other and other.is_running and other.ref.name not in names
            )
            source = next(others, None) or self._cluster.find_operator_pod()
            return await witness_http(self._cluster, source, target, self._spec.http)

        return await self._run_measurement(pod["metadata"]["name"], measure())

    async def _measure_traffic(self, pod: Document) -> Verdict:
        """Measures a pod's traffic to external targets and to other pods, and combines the verdicts."""
        spec = self._spec
        location = locate_network(pod)
        if location is None:
            return self._record(Finding(pod["metadata"]["name"], "inconclusive", "the pod is not running"))
        verdicts = []
        if spec.external_targets:
            outside = witness_external(
                self._cluster, location, spec, self._cluster.list_addresses(location.ref.namespace)
            )
            verdicts.append(await self._run_measurement(f"{location.ref.name} → outside", outside))
        if spec.target or not spec.external_targets:
            verdicts.append(await self._measure_links(pod, location))
        return combine_verdicts(verdicts)

    async def _run_measurement(self, subject: str, measuring: Awaitable[Result]) -> Verdict:
        """Awaits a measurement within the concurrency limit, and records it as a finding on `subject`.

        Returns its verdict, which is inconclusive after an AgentError.
        """
        try:
            async with self._slots:
                result = await measuring
        except AgentError as error:
            return self._record(Finding(subject, "inconclusive", str(error)))
        return self._record(Finding(subject, result.verdict, result.measured, result.figures or {}))

    async def _measure_links(self, pod: Document, location: PodLocation) -> Verdict:
        """Measures a pod's links to the target's pods, or to a sample of its namespace without a target.

        Judges whether the number of affected peers fits the mode.
        """
        spec = self._spec
        anybody = Selection(Selector(namespaces=(location.ref.namespace,)), "all")
        selection = self._narrow_selection(spec.target, ".Target") if spec.target else anybody
        candidates = self._cluster.select(selection.selector, self._namespace)
        candidates = [
            candidate for candidate in candidates if not candidate["metadata"].get("deletionTimestamp")
        ]
        owner = pod["metadata"].get("ownerReferences")
        candidates.sort(
            key=lambda candidate: candidate["metadata"].get("ownerReferences") != owner
        )  # Its siblings first.
        locations = map(locate_network, candidates)
        peers = [peer for peer in locations if peer and peer.is_running and peer.ref.uid != location.ref.uid]
        peers = peers if spec.target else peers[:_SAMPLED_PEERS]
        if not 0 < len(peers) <= MAX_PODS:
            reason = f"{len(peers)} running pods are at the other end; 1 to {MAX_PODS} can be measured"
            return self._record(Finding(location.ref.name, "inconclusive", reason))

        async def measure_peer(peer: PodLocation) -> Verdict:
            edges = {
                "to": [(location, peer)],
                "from": [(peer, location)],
                "both": [(location, peer), (peer, location)],
            }
            return combine_verdicts(
                await asyncio.gather(*(self._measure_link(*edge) for edge in edges[spec.direction]))
            )

        minimum, _ = selection.compute_bounds(len(peers), spec.rounds_up)
        _, maximum = selection.compute_bounds(len(candidates), spec.rounds_up)
        return judge_count(await asyncio.gather(*map(measure_peer, peers)), minimum, maximum)

    def _measure_link(self, source: PodLocation, target: PodLocation) -> asyncio.Task[Verdict]:
        """Returns the task that measures one direction of a link. Each direction is measured only once."""

        async def measure() -> Verdict:
            claim = self._spec.link_claim()
            amounts = self._spec.compute_adjusted_shares()
            # Other measurements from the same pod would take a share of its bandwidth.
            async with self._senders[source] if claim.bits_per_s else nullcontext(), self._slots:
                return self._record(
                    await witness_link(self._cluster, source, target, claim, self._port, amounts)
                )

        if (source, target) not in self._links:
            self._links[source, target] = asyncio.create_task(measure())
        return self._links[source, target]

    def _record(self, finding: Finding) -> Verdict:
        """Adds a finding to those that will be reported, and returns the finding's verdict."""
        self._findings.append(finding)
        return finding.verdict
