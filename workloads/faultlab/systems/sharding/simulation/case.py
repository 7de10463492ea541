"""A reproducible, serializable run of the sharding simulator."""

from faultlab.sim.action import Action
from faultlab.sim.case import Case
from faultlab.sim.outcome import SimulationOutcome
from faultlab.sim.streams import RandomStreams
from faultlab.sim.trace import Trace
from faultlab.systems.sharding.store.rules import parse_rule

from .options import Options, draw_options
from .plan import draw_plan
from .run import simulate
from .trace_format import FORMATTER


class ShardsCase(Case, frozen=True, kw_only=True, rename="camel", forbid_unknown_fields=True):
    """A reproducible run of a sharded store."""

    formatter = FORMATTER

    seed: int
    options: Options
    plan: tuple[Action, ...]

    def simulate(self, trace: Trace | None) -> SimulationOutcome:
        """Runs this case and returns its outcome."""
        return simulate(self.seed, self.options, self.plan, self.rule, trace)

    def facts(self) -> dict[str, str]:
        """Returns the main options by name, for the report."""
        options = self.options
        return {
            "store": f"{options.nodes} nodes, {options.shards} shards, {options.replicas} replicas of each,"
            f" partitioning {options.partitioning}, election timeout {options.election_ms} ms",
            "network": options.network.describe(),
        }


def draw_case(seed: int, rule: str | None = None) -> ShardsCase:
    """Returns the case with the options and fault plan that a seed generates."""
    streams = RandomStreams(seed)
    options = draw_options(streams.options)
    plan = draw_plan(streams.stream("plan"), options)
    return ShardsCase(seed=seed, options=options, plan=plan, rule=parse_rule(rule))


def run_seed(seed: int, rule: str | None = None) -> SimulationOutcome:
    """Draws the seed's case and runs it, with `rule` switched off if one is given."""
    return draw_case(seed, rule).run()
