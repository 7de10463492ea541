"""A hosted protocol in the sandbox. Its own observer sees each request and each answer."""

from typing import Any

from faultlab.runtime.resp.encoder import Result, Versioned
from faultlab.sim.hosted.observer import Reply
from faultlab.sim.hosted.options import Options
from faultlab.sim.hosted.simulation import HostedSimulation

from .history import Call
from .network import NO_LATENCY
from .playground import Playground


class HostedPlayground(Playground):
    """The playground of a hosted protocol. Each member has one client, which sends all requests there."""

    simulation: HostedSimulation

    def build_options(self, roles: dict[str, int], settings: dict[str, Any]) -> Options:
        """Returns the options for the adapter. Neither the network nor the disks take time of their own."""
        return Options(roles=roles, network=NO_LATENCY, disk_ns=1, settings=settings)

    def on_request(self, call: Call) -> None:
        """Reports a request to the observer, and saves the observer's context on the call."""
        client = self._get_client_number(call)
        call.observer_context = self.simulation.observer.requested(client, _encode_words(call))

    def on_success(self, call: Call, result: Result, term: int | None) -> Any:
        """Reports a reply to the observer, and then handles the result without its version."""
        observer = self.simulation.observer
        request = _encode_words(call)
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
        """Returns the index of the call's member, which is also the number of that member's client."""
        return self.list_names().index(call.member)


def _encode_words(call: Call) -> list[bytes]:
    return [word.encode() for word in call.words]
