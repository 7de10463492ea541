"""Sends events and commands to the broker."""

from collections.abc import Sequence

from ..member import Member, Unavailable
from ..servers.commands import Envelope, Publish
from .routes import build_topology


class Publisher:
    """Publishes to the broker, which copies each message to the queue or log of every subscribing role."""

    def __init__(self, member: Member) -> None:
        self._member = member
        self._server = member.group["broker"][0]
        self._subscriptions = build_topology(member.settings).subscriptions

    async def publish(self, envelopes: Sequence[Envelope]) -> None:
        """Sends messages to the broker, without retrying, and counts them in the member's work log.

        Raises Unavailable if the queues are not declared yet, or if the call fails. After a failed call the
        broker may have the messages or not.
        """
        member = self._member
        if self._server in member.waits_for:  # The member's Consumer declares them.
            raise Unavailable(f"{self._server}: the queues are not declared yet")
        await member.execute(self._server, Publish(envelopes, member.settings.confirms))
        for role, kinds in self._subscriptions.items():
            member.work.record_published(role for envelope in envelopes if envelope.kind in kinds)
