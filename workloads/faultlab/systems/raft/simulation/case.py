"""A reproducible, serializable run of the Raft simulator."""

import re
from typing import Any

from faultlab.sim.action import Action
from faultlab.sim.case import Case
from faultlab.sim.outcome import SimulationOutcome
from faultlab.sim.trace import Trace
from faultlab.systems.raft.rules import Rule, parse_rule

from .options import Options
from .run import draw_options_and_plan, simulate
from .trace_format import FORMATTER


class RaftCase(Case, frozen=True, kw_only=True, rename="camel", forbid_unknown_fields=True):
    """A reproducible run of a Raft cluster."""

    formatter = FORMATTER

    seed: int
    options: Options
    plan: tuple[Action, ...]
    rule: Rule | None = None

    @staticmethod
    def upgrade(document: dict[str, Any]) -> None:
        """Upgrades the options that 0.6.0 saved: their names are in snake case, and `forward` is a switch."""
        options = document.get("options")
        if isinstance(options, dict) and "forward" in options:
            options["on_follower"] = "forward" if options.pop("forward") else "redirect"
            document["options"] = {
                re.sub("_(.)", lambda match: match[1].upper(), name): value for name, value in options.items()
            }

    def simulate(self, trace: Trace | None) -> SimulationOutcome:
        """Runs this case and returns its outcome."""
        return simulate(self.seed, self.options, plan=self.plan, break_rule=self.rule, trace=trace)

    def facts(self) -> dict[str, str]:
        """Returns the main options by name, for the report."""
        options = self.options
        network = self.options.network
        return {
            "members": f"{options.members}, election timeout {options.election_ns / 1e6:.0f} ms,"
            f" reads {options.reads}, clients {options.clients.count}",
            "network": network.describe(),
        }


def draw_case(seed: int, rule: str | None = None) -> RaftCase:
    """Returns the case with the options and fault plan that a seed generates."""
    options, plan = draw_options_and_plan(seed)
    return RaftCase(seed=seed, options=options, plan=plan, rule=parse_rule(rule))
