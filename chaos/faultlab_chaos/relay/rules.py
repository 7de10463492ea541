"""The active rules: they choose requests, and count what arrives."""

from collections.abc import Sequence
from typing import Final, Literal

from faultlab_chaos.contract.http import MAX_CALLERS, OTHER_CALLERS, RelayCounts, RuleCounts
from faultlab_chaos.relay.matching import Fields, to_origin_form
from faultlab_chaos.relay.messages import Lease, Settings
from faultlab_chaos.relay.plan import Plan, Rule

_MAX_ENDED_RULES: Final = 256


class Rules:
    """The rules of one relay, with the counters of requests and connections."""

    def __init__(self, settings: Settings) -> None:
        self.counts = RelayCounts()
        self.generation = 0
        """Grows whenever a rule begins or ends."""
        self.active: list[Rule] = []
        self._ended: dict[str, Rule] = {}
        self._probes = {(probe.path.encode(), probe.user_agent.encode()) for probe in settings.probes}

    def replace(self, leases: Sequence[Lease]) -> None:
        """Starts or renews the rules of `leases`, and ends all others."""
        before = {rule.counts.id: rule for rule in self.active}
        self.active = []
        for lease in {lease.rule.id: lease for lease in leases}.values():
            rule = before.pop(lease.rule.id, None)
            if rule is None:
                self.generation += 1
                rule = self._ended.pop(lease.rule.id, None) or Rule(lease.rule, self.generation)
            rule.renew(lease)
            self.active.append(rule)
        for rule in before.values():
            self._end(rule)

    def expire(self, now: float) -> None:
        """Ends the active rules whose leases have run out by `now`."""
        for rule in [rule for rule in self.active if rule.until <= now]:
            self.active.remove(rule)
            self._end(rule)

    def admit(
        self, address: str, method: bytes, target: bytes, fields: Fields
    ) -> tuple[Plan | None, Plan | None]:
        """Counts a request, lets each matching rule choose it at random with the rule's percentage, and
        returns the plans for the request and for its response. Each is None if no rule chose it for that
        stage.
        """
        is_probe = self._is_probe(target, fields.get(b"user-agent", b""))
        self._count_arrival(address, is_probe)
        plans: dict[str, Plan] = {}
        for rule in self.active:
            if is_probe and not rule.spec.match.probes:
                continue
            rule.counts.seen += 1
            if not rule.matcher.matches(address, method, target, fields):
                continue
            rule.counts.matched += 1
            if rule.random.random() * 100 < rule.spec.percent:
                if rule.spec.stage not in plans:
                    plans[rule.spec.stage] = Plan(method, fields.get(b"content-type", b""))
                plans[rule.spec.stage].add(rule)
        return plans.get("request"), plans.get("response")

    def rule_counts(self) -> tuple[RuleCounts, ...]:
        """Returns the counters of the recently ended rules, followed by those of the active rules."""
        return tuple(rule.counts for rule in (*self._ended.values(), *self.active))

    def _end(self, rule: Rule) -> None:
        """Marks a rule as inactive, and keeps it among the latest `_MAX_ENDED_RULES` ended rules."""
        self.generation += 1
        rule.counts.active = False
        self._ended[rule.counts.id] = rule
        if len(self._ended) > _MAX_ENDED_RULES:
            del self._ended[next(iter(self._ended))]

    def _is_probe(self, target: bytes, user_agent: bytes) -> bool:
        """Returns whether a request is a health probe: the kubelet's, or a configured path and user agent."""
        if user_agent.startswith(b"kube-probe/"):
            return True
        return bool(self._probes) and (to_origin_form(target), user_agent) in self._probes

    def _count_arrival(self, address: str, is_probe: bool) -> None:
        """Counts an arriving request as a probe, or else in the total and for its caller's address."""
        totals = self.counts
        if is_probe:
            totals.probes += 1
            return
        if address not in totals.callers and len(totals.callers) >= MAX_CALLERS:
            address = OTHER_CALLERS
        totals.requests += 1
        totals.callers[address] = totals.callers.get(address, 0) + 1


class UnreadableCounter:
    """Counts a connection that the relay cannot parse: once in the totals, and once for each rule."""

    def __init__(self, rules: Rules, address: str, kind: Literal["tls", "other"]) -> None:
        self._rules = rules
        self._address = address
        self._kind = kind
        self._generation = -1

    def record_traffic(self) -> None:
        """Counts the connection as TLS or other, in the totals and the rules that have not yet counted it."""
        if self._generation == self._rules.generation:
            return
        counters: list[RelayCounts | RuleCounts] = [self._rules.counts] if self._generation < 0 else []
        counters += [
            rule.counts
            for rule in self._rules.active
            if rule.generation > self._generation and rule.matcher.includes_caller(self._address)
        ]
        self._generation = self._rules.generation
        for counts in counters:
            if self._kind == "tls":
                counts.tls_connections += 1
            else:
                counts.other_connections += 1
