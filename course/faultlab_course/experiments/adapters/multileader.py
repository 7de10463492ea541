"""The adapter of the multi-leader store."""

from collections.abc import Sequence

from faultlab.runtime.hosted.protocol import Message
from faultlab.sim.hosted.options import Options
from faultlab.sim.hosted.run import Simulated
from faultlab.sim.trace import Trace
from faultlab.systems.multileader.messages import Batch
from faultlab_course.mechanism import Panel
from faultlab_course.run import Member

from ..mechanisms.multileader import build_multileader_panels, format_value_at
from ..mechanisms.values import format_caption, format_values
from .adapter import MessageContent
from .hosted import HostedAdapter


class MultiLeaderAdapter(HostedAdapter):
    """The adapter of the multi-leader store, in which every site accepts writes."""

    def __init__(
        self, simulated: Simulated, options: Options, seed: int, trace: Trace, *, keys: Sequence[str]
    ) -> None:
        """Builds the simulation. Diagrams show each site's copy of `keys`."""
        super().__init__(simulated, options, seed, trace)
        self.has_siblings = self.simulation.settings.conflicts == "keepBoth"
        self._keys = keys

    def describe_member(self, name: str) -> Member:
        """Returns a site as a leader, with its values of the watched keys as the caption."""
        values = {key: format_value_at(self.simulation.protocols[name], key) for key in self._keys}
        return Member(name=name, role="leader", caption=format_caption(values))

    def build_panels(self) -> tuple[Panel, ...]:
        """Returns the panels that show each site's copies, and the writes that are still on their way."""
        return build_multileader_panels(self.simulation, self._keys)

    def summarize_message(self, message: Message) -> MessageContent | None:
        """Describes a batch by its last write, and returns None for any other message."""
        if not isinstance(message, Batch):
            return None
        write = message.writes[-1]
        key, value = write.key.decode(), format_values([write.version.value])
        if write.type == "counter":
            return MessageContent(f"my count: {value}", f"a site's own count of {key}, which is {value}")
        return MessageContent(f"{key} = {value}", f"{key} = {value}")
