"""Routes a request to the leader of its key's shard, and the reply back.

A request goes to the group that the map names, at the node that is believed to lead it. After a definite
refusal (no leader, or the keys have moved or are moving), it is sent again until its deadline, to the node
that the refusal names. A request that may have taken effect is never sent again: the client gets the error.

For a shard with read replicas, reads rotate over these and the leader. A follower first gets a read index
from the leader, so reads are never stale. A refused read goes to the leader.

A cross-shard command is first split into requests for single shards (scatter_gather.py).
"""

from collections.abc import Callable, Mapping

from faultlab.runtime.errors import ProtocolError
from faultlab.runtime.host import Link, Timer
from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.systems.raft.node.forwarding import ANSWER_CHANNEL, REQUEST_CHANNEL, Forwarder, ForwardReceiver
from faultlab.systems.sharding.router.continuation import Then

from ..availability import unavailable_error
from ..directory.maps import Maps
from ..groups.member import GroupMember
from ..placement.intervals import holds
from ..placement.shard_map import GroupId, ShardMap
from ..store import steps
from ..store.shard_store import ELSEWHERE, ShardStore
from .covering import COVERED
from .envelope import is_for_readers, kind_of, unwrap, wrap
from .rule_book import RuleBook

TIMEOUT_S = 2.0
"""The time limit for routing a request."""
_FIRST_REST_S = 0.002
_LONGEST_REST_S = 0.02
_REFRESH_S = 0.5
_AT_ONCE = 6
"""After this many attempts a request backs off, even if it was redirected."""

LED_BY = "-LEDBY "
"""The prefix of a non-leader's refusal; the leader's name follows, if known."""
_AGAIN = (LED_BY, ELSEWHERE, "-TRYAGAIN ", "-NOTLEADER ", "-MOVED ")
"""The prefixes of the errors after which a request is sent again."""

Serve = Callable[[GroupMember, Kind, bytes, Slot, bool], None]
"""Passes a request to a local group member; the last argument marks internal requests."""


class Request:
    """One request that is being routed to its shard. It serves as the reply slot of each of its attempts."""

    __slots__ = (
        "command",
        "deadline_s",
        "group",
        "key",
        "kind",
        "own",
        "router",
        "several",
        "slot",
        "tries",
        "turn",
    )

    def __init__(
        self,
        router: "Router",
        kind: Kind,
        command: bytes,
        key: bytes | None,
        group: GroupId | None,
        slot: Slot,
        deadline_s: float,
        own: bool = False,
        several: bool = False,
    ) -> None:
        self.router = router
        self.kind = kind
        self.command = command
        self.key = key
        """The routing key; if None, `group` decides."""
        self.group = group
        """The group for the next attempt; None means the group that the map names for `key`."""
        self.own = own
        """Whether the request comes from the store itself, not from a client."""
        self.several = several
        """Whether the request covers several keys.

        If any of them has moved, the caller has to reroute them.
        """
        self.slot = slot
        self.deadline_s = deadline_s
        self.tries = 0
        self.turn = 0
        """Selects the member to try while the group's leader is unknown."""

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Handles the result of one attempt: retries, or replies to the client."""
        if type(result) is str and result.startswith(_AGAIN):
            self.router.refused(self, result)
        else:
            self.slot.resolve(result, member, term)


class Router:
    """Sends one node's requests to their shards, and retries definite refusals."""

    def __init__(
        self,
        node: str,
        groups: Mapping[GroupId, GroupMember],
        maps: Maps,
        links: Mapping[str, Link],
        timer: Timer,
        after_id: int,
        serve: Serve,
    ) -> None:
        """The ids of forwarded requests start after `after_id`; see `Forwarder`."""
        self._node = node
        self._groups = groups
        self._maps = maps
        self._links = links
        self._timer = timer
        self._serve = serve
        self._forwarder = Forwarder(links, after_id)
        self._desk = ForwardReceiver(node, links, timer, self._requested, kind_of)
        self._leaders: dict[GroupId, str] = {}
        """The reported leaders of groups that have no member here."""
        self._refreshing: set[GroupId] = set()
        self._outgoing: dict[str, list[tuple[Kind, bytes, Slot]]] = {}
        self._seen: ShardMap | None = None
        self._book = RuleBook(())
        self._has_rules = False
        self.rule_handler: Callable[[Request], bool] | None = None
        """Handles a request whose key has a rule, and returns False if it has none (hot_keys/dispatch.py)."""
        self._readers: dict[GroupId, tuple[str, ...]] = {}
        """The nodes that serve reads, leader first, of each group that has read replicas in the latest map.
        """
        self._turn = 0
        self._stopped = False

    @property
    def book(self) -> RuleBook:
        """The key rules of the latest map."""
        if self._maps.current is not self._seen:
            self._follow()
        return self._book

    def submit(self, kind: Kind, command: bytes, key: bytes, slot: Slot) -> None:
        """Routes a client's request for one key, or for several keys of the same shard."""
        self._send(Request(self, kind, command, key, None, slot, self._timer.time() + TIMEOUT_S))

    def ask(self, group: GroupId, kind: Kind, command: bytes, slot: Slot) -> None:
        """Sends a request of the store itself to one group."""
        deadline_s = self._timer.time() + TIMEOUT_S
        self._send(Request(self, kind, command, None, group, slot, deadline_s, own=True))

    def send_part(self, group: GroupId, kind: Kind, command: bytes, slot: Slot, deadline_s: float) -> None:
        """Sends one group its share of a client's request for several keys or ranges.

        If the group does not own all of them, nothing happens and the slot gets ELSEWHERE.
        """
        self._send(Request(self, kind, command, None, group, slot, deadline_s, several=True))

    def servers_of(self, key: bytes) -> set[str]:
        """Returns the nodes that may serve a read of the key now; empty if no leader is known."""
        group = self._maps.group_of(key)
        leader = None if group is None else self._leader_to_try(group, self._groups.get(group), 0)
        return set() if group is None or leader is None else {leader, *self._readers.get(group, ())}

    def ask_node(self, node: str, key: bytes, command: bytes, slot: Slot) -> None:
        """Sends a read to exactly this node, as the leader if it is believed to lead. Does not retry."""
        group = self._maps.group_of(key) or 0
        member = self._groups.get(group)
        is_follower = node != self._leader_to_try(group, member, 0)
        if node != self._node:
            self._pass_on(node, Kind.READ, wrap(Kind.READ, False, group, command, is_follower), slot)
        elif member is not None and (is_follower or member.leads):
            self._serve(member, Kind.READ, command, slot, False)
        else:
            slot.resolve(LED_BY, None, None)

    def received(self, peer: str, channel: int, payload: bytes) -> None:
        """Handles a frame of forwarded requests or replies from `peer`; raises ProtocolError if malformed."""
        if channel == REQUEST_CHANNEL:
            self._desk.requested(peer, payload)
        elif channel == ANSWER_CHANNEL:
            self._forwarder.answered(peer, payload)
        else:
            raise ProtocolError(f"unknown channel {channel}")

    def lost(self, peer: str) -> None:
        """Forgets that `peer` leads any group, and fails the requests forwarded to it."""
        for group in [group for group, leader in self._leaders.items() if leader == peer]:
            del self._leaders[group]
        self._forwarder.lost(peer)

    def expire(self) -> None:
        """Fails the forwarded requests whose deadline has passed."""
        self._forwarder.expire(self._timer.time())

    def stop(self) -> None:
        """Stops retrying, and fails the forwarded requests that are still pending."""
        self._stopped = True
        self._forwarder.abandon()

    def leader_of(self, group: GroupId) -> str | None:
        """Returns the group's leader, as far as this node knows."""
        member = self._groups.get(group)
        return member.leader if member is not None else self._leaders.get(group)

    def refresh_leader(self, group: GroupId) -> None:
        """Finds out in the background who leads a group that has no member on this node.

        A node normally learns that from the requests that it forwards. Without this, a node that only
        redirects would name a former leader forever.
        """
        if group in self._groups or group in self._refreshing:
            return
        self._refreshing.add(group)

        def on_reply(_result: Result) -> None:
            self._timer.call_later(_REFRESH_S, self._refreshing.discard, group)

        self.ask(group, Kind.READ, steps.ask(0), Then(on_reply))

    def went_to(self, group: GroupId, place: bytes) -> GroupId | None:
        """Returns the group to which a group led here has moved the token; None if it has not moved."""
        member = self._groups.get(group)
        if member is None or not member.leads or not isinstance(member.store, ShardStore):
            return None
        return member.store.ownership.whereabouts(place)

    def serves(self, group: GroupId, place: bytes) -> bool:
        """Returns whether this node leads the group, and the group owns the token."""
        member = self._groups.get(group)
        return (
            member is not None
            and member.leads
            and isinstance(member.store, ShardStore)
            and holds(member.store.ownership.owned, place)
        )

    def reaches(self, node: str) -> bool:
        """Returns whether `node` is this node, or is connected to it."""
        link = self._links.get(node)
        return node == self._node or (link is not None and link.connected)

    def refused(self, request: Request, why: str) -> None:
        """Handles an attempt that certainly had no effect: retries now or after a back-off, or gives up."""
        if request.several and (why.startswith(ELSEWHERE) or not self._maps.members_of(request.group or 0)):
            self._maps.want_newer()
            request.slot.resolve(f"{ELSEWHERE}0", None, None)
            return
        now_s = self._timer.time()
        request.tries += 1
        request.turn += 1
        has_new_leader = request.group is not None and self._learn_leader(request.group, why)
        if has_new_leader and request.tries < _AT_ONCE:
            self._send(request)
            return
        if why.startswith("-TRYAGAIN") and request.tries == 1:
            # Refused by the log: the retry waits at the leader until the cutover ends (cutover_pause.py).
            self._send(request)
            return
        if request.key is not None:
            self._reroute(request, why)
            if request.group is not None and request.tries < _AT_ONCE:
                self._send(request)
                return
        backoff_s = min(_FIRST_REST_S * request.tries, _LONGEST_REST_S)
        if now_s + backoff_s >= request.deadline_s or self._stopped:
            request.slot.resolve(self._give_up(request, why), None, None)
        else:
            self._timer.call_later(backoff_s, self._send, request)

    def _learn_leader(self, group: GroupId, why: str) -> bool:
        """Notes what a refusal says about the group's leader. Returns whether it names a new one."""
        if why == LED_BY or why.startswith("-NOTLEADER"):
            self._leaders.pop(group, None)
        elif why.startswith(LED_BY):
            leader = why.removeprefix(LED_BY)
            if leader != self._leaders.get(group):
                self._leaders[group] = leader
                return True
        return False

    def _reroute(self, request: Request, why: str) -> None:
        """Directs a request to the group that the refusal names, or else lets the map decide."""
        request.group = None
        if why.startswith(ELSEWHERE):
            request.group = int(why.removeprefix(ELSEWHERE)) or None
            self._maps.want_newer()
            # A group's preferred leader is the first of its members.
            request.turn = 0

    def _give_up(self, request: Request, why: str) -> str:
        """Returns the error reply for a request that has run out of time."""
        if why.startswith("-TRYAGAIN"):
            return why
        group = request.group if request.key is None else self._maps.group_of(request.key)
        return unavailable_error(self._maps, group)

    def _send(self, request: Request) -> None:
        """Makes one attempt: passes the request to its key's rule, a read replica or the group's leader."""
        if self._maps.current is not self._seen:
            self._follow()
        if self._has_rules and self._deal_by_rule(request):
            return
        if request.group is None:
            group = self._maps.group_of(request.key or b"")
            if group is None:
                self._maps.want_newer()
                request.resolve(
                    "-NOTLEADER the store has no map yet; nothing happened, try again", None, None
                )
                return
            request.group = group
        group = request.group
        member = self._groups.get(group)
        if self._readers and request.kind is Kind.READ and not request.tries and group in self._readers:
            reader = self._next_reader(group)
            if reader == self._node and member is not None and member.leader is not None:
                self._serve(member, request.kind, request.command, request, request.own)
                return
            if reader != self._node and self.reaches(reader):
                data = wrap(request.kind, request.own, group, request.command, True)
                self._pass_on(reader, request.kind, data, request)
                return
        if member is not None and member.leads:
            self._serve(member, request.kind, request.command, request, request.own)
            return
        leader = self._leader_to_try(group, member, request.turn)
        if leader is None or leader == self._node:
            request.resolve(f"{LED_BY}", None, None)
            return
        self._pass_on(leader, request.kind, wrap(request.kind, request.own, group, request.command), request)

    def _deal_by_rule(self, request: Request) -> bool:
        if self.rule_handler is None or request.key is None or request.command[0] == COVERED:
            return False
        return self.rule_handler(request)

    def _pass_on(self, node: str, kind: Kind, data: bytes, slot: Slot) -> None:
        """Queues a request for another node, to be sent in this iteration's batch."""
        if not self._outgoing:
            self._timer.call_soon(self._flush)
        self._outgoing.setdefault(node, []).append((kind, data, slot))

    def _follow(self) -> None:
        """Rebuilds the rule book and the read replicas from the latest map."""
        self._seen = current = self._maps.current
        self._book = RuleBook(() if current is None else current.rules)
        self._has_rules = bool(self._book)
        shards = () if current is None else current.shards.values()
        self._readers = {
            placement.group: placement.nodes[: placement.readers + 1]
            for placement in shards
            if placement.readers
        }

    def _next_reader(self, group: GroupId) -> str:
        """Returns the group's next reader in rotation, so that a node's own clients do not overload it."""
        self._turn += 1
        readers = self._readers[group]
        return readers[self._turn % len(readers)]

    def _leader_to_try(self, group: GroupId, member: GroupMember | None, turn: int) -> str | None:
        """Returns the group's known leader, or else the other member that `member_index` selects."""
        leader = member.leader if member is not None else self._leaders.get(group)
        if leader is not None:
            return leader
        others = [name for name in self._maps.members_of(group) if name != self._node]
        return others[turn % len(others)] if others else None

    def _flush(self) -> None:
        """Forwards the requests that were queued in this loop iteration, in one batch per node."""
        outgoing, self._outgoing = self._outgoing, {}
        deadline_s = self._timer.time() + TIMEOUT_S
        for node, requests in outgoing.items():
            self._forwarder.forward(node, requests, deadline_s)

    def _requested(self, kind: Kind, data: bytes, slot: Slot) -> None:
        """Serves a request that another node forwarded, or replies with the group's leader."""
        _, is_internal, group, command = unwrap(data)
        member = self._groups.get(group)
        if member is not None and (member.leads or (is_for_readers(data) and member.leader is not None)):
            self._serve(member, kind, command, slot, is_internal)
        else:
            slot.resolve(f"{LED_BY}{(member and member.leader) or ''}", None, None)
