"""A hosted protocol in the sandbox. Its own observer sees each request and each answer."""

from collections.abc import Mapping
from typing import Any

import msgspec

from faultlab.runtime.hosted.node import encode_request
from faultlab.runtime.hosted.protocol import Message
from faultlab.runtime.hosted.system import HostedSystem
from faultlab.runtime.resp.encoder import Result, Versioned
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.sim.hosted.observer import Reply
from faultlab.sim.hosted.options import Options
from faultlab.sim.hosted.run import Simulated
from faultlab.sim.hosted.simulation import HostedSimulation
from faultlab.sim.streams import RandomStreams
from faultlab.sim.trace import Trace

from .history import Call
from .network import NO_LATENCY, FrameContent
from .playground import Playground


class HostedPlayground(Playground):
    """A subclass's `build` calls `host`. Each member has one client, which sends all requests there."""

    simulation: HostedSimulation

    def describe_message(self, message: Message) -> FrameContent:
        """Returns the label and text of one message."""
        raise NotImplementedError

    def host(
        self,
        simulated: Simulated,
        system: HostedSystem,
        roles: Mapping[str, int],
        settings: Mapping[str, Any],
        streams: RandomStreams,
        trace: Trace,
    ) -> HostedSimulation:
        """Returns a simulation of `system`, checked as `faultlab sim` checks `simulated`."""
        self._decode = msgspec.msgpack.Decoder(list[system.messages]).decode  # type: ignore[name-defined]
        options = Options(
            roles=dict(roles), network=NO_LATENCY, disk_ns=1, drift=0.0, settings=dict(settings)
        )
        rule = self.settings.get("rule", "none")
        broken_rule = None if rule == "none" else str(rule)
        return HostedSimulation(
            system, simulated.observer, simulated.marks, streams, options, broken_rule, trace, {}
        )

    def describe_frame(self, channel: int, payload: bytes) -> FrameContent:
        del channel
        contents = [self.describe_message(message) for message in self._decode(payload)]
        return next((content for content in contents if not content.routine), contents[0])

    def submit(self, call: Call, slot: Slot) -> None:
        process = self.simulation.machines[call.member].process
        assert process is not None
        request = _encode_words(call)
        call.observer_context = self.simulation.observer.requested(self._get_client_number(call), request)
        process.enter(process.node.submit, Kind.WRITE, encode_request(request), slot)

    def on_success(self, call: Call, result: Result, term: int | None) -> Any:
        observer, request = self.simulation.observer, _encode_words(call)
        answer, version = result if isinstance(result, Versioned) else (result, None)
        if not isinstance(answer, str):
            observer.answered(call.member, request, answer, call.observer_context)
        observer.replied(
            Reply(
                self._get_client_number(call),
                call.member,
                request,
                answer,
                call.observer_context,
                False,
                version,
            )
        )
        return super().on_success(call, answer, term)

    def _get_client_number(self, call: Call) -> int:
        return self.names().index(call.member)


def _encode_words(call: Call) -> list[bytes]:
    return [word.encode() for word in call.words]
