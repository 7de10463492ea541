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
from faultlab.systems.raft.node.forwarding import REPLY_CHANNEL, REQUEST_CHANNEL, Forwarder, ForwardReceiver
from faultlab.systems.sharding.router.continuation import CallbackSlot

from ..availability import make_unavailable_error
from ..directory.maps import MapCache
from ..groups.member import GroupMember
from ..placement.intervals import contains
from ..placement.shard_map import GroupId, ShardMap
from ..store import steps
from ..store.counters import Split, parse_split
from ..store.shard_store import ELSEWHERE, ShardStore
from .covering import COVERED
from .envelope import allows_follower_read, unwrap, validate_request, wrap
from .keys import all_keys
from .rule_book import RuleBook

TIMEOUT_S = 2.0
"""The time limit for routing a request."""
_BACKOFF_STEP_S = 0.002
_MAX_BACKOFF_S = 0.02
_LEADER_REFRESH_INTERVAL_S = 0.5
_MAX_IMMEDIATE_ATTEMPTS = 6
"""After this many attempts a request backs off, even if it was redirected."""

LED_BY = "-LEDBY "
"""The prefix of a non-leader's refusal; the leader's name follows, if known."""
_RETRYABLE_ERRORS = (LED_BY, ELSEWHERE, "-TRYAGAIN ", "-NOTLEADER ", "-MOVED ")
"""The prefixes of the errors after which a request is sent again."""

Serve = Callable[[GroupMember, Kind, bytes, Slot, bool], None]
"""Passes a request to a local group member; the last argument marks internal requests."""


class RoutedRequest:
    """One request that is being routed to its shard. It serves as the reply slot of each of its attempts."""

    __slots__ = (
        "command",
        "deadline_s",
        "failed_attempts",
        "group",
        "is_for_cache",
        "is_internal",
        "is_multi_key",
        "key",
        "kind",
        "member_index",
        "router",
        "slot",
    )

    def __init__(
        self,
        router: Router,
        kind: Kind,
        command: bytes,
        key: bytes | None,
        group: GroupId | None,
        slot: Slot,
        deadline_s: float,
        is_internal: bool = False,
        is_multi_key: bool = False,
    ) -> None:
        self.router = router
        self.kind = kind
        self.command = command
        self.key = key
        """The routing key; if None, `group` decides."""
        self.group = group
        """The group for the next attempt; None means the group that the map names for `key`."""
        self.is_internal = is_internal
        """Whether the request comes from the store itself, not from a client."""
        self.is_multi_key = is_multi_key
        """Whether the request covers several keys.

        If any of them has moved, the caller has to reroute them.
        """
        self.is_for_cache = False
        """Whether the cache sent this read. It goes to the leader, which alone has applied a new lease."""
        self.slot = slot
        self.deadline_s = deadline_s
        self.failed_attempts = 0
        self.member_index = 0
        """Selects the member to try while the group's leader is unknown."""

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Passes an attempt's retryable refusal back to the router, and any other result to the client."""
        router = self.router
        if type(result) is str and result.startswith(_RETRYABLE_ERRORS):
            router.on_refused(self, result)
            return
        if type(result) is str and not self.is_internal and (split := parse_split(result)):
            router.on_split(self, split)
            return
        if router.has_rules and self.kind is Kind.WRITE and not self.is_internal:
            router.on_written(self.command)
        self.slot.resolve(result, member, term)


class Router:
    """Sends one node's requests to their shards, and retries definite refusals."""

    def __init__(
        self,
        node: str,
        groups: Mapping[GroupId, GroupMember],
        maps: MapCache,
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
        self._forward_receiver = ForwardReceiver(node, links, timer, self._on_forwarded, validate_request)
        self._leaders: dict[GroupId, str] = {}
        """The reported leaders of groups that have no member here."""
        self._refreshing: set[GroupId] = set()
        self._outgoing: dict[str, list[tuple[Kind, bytes, Slot]]] = {}
        self._cached_map: ShardMap | None = None
        self._rule_book = RuleBook(None)
        self.has_rules = False
        self.evict: Callable[[bytes], None] = lambda _key: None
        """Drops this node's cached copy of a key (hot_keys/cache.py)."""
        self.on_split: Callable[[RoutedRequest, Split], None] = lambda _request, _split: None
        """Continues a request that was refused because its key is split (hot_keys/counters.py)."""
        self.rule_handler: Callable[[RoutedRequest], bool] | None = None
        """Handles a request whose key has a rule, and returns False if it has none (hot_keys/dispatch.py)."""
        self._readers: dict[GroupId, tuple[str, ...]] = {}
        """The nodes that serve reads, leader first, of each group that has read replicas in the latest map.
        """
        self._round_robin = 0
        self._stopped = False

    @property
    def rule_book(self) -> RuleBook:
        """The key rules of the latest map."""
        if self._maps.current is not self._cached_map:
            self._refresh_from_map()
        return self._rule_book

    def submit(self, kind: Kind, command: bytes, key: bytes, slot: Slot) -> None:
        """Routes a client's request for one key, or for several keys of the same shard."""
        self._send(RoutedRequest(self, kind, command, key, None, slot, self._timer.time() + TIMEOUT_S))

    def submit_uncached(self, command: bytes, key: bytes, slot: Slot) -> None:
        """Routes a read that this node's cache cannot answer to the leader of its key."""
        request = RoutedRequest(self, Kind.READ, command, key, None, slot, self._timer.time() + TIMEOUT_S)
        request.is_for_cache = True
        self._send(request)

    def submit_internal(self, kind: Kind, command: bytes, key: bytes, slot: Slot) -> None:
        """Routes a request of the store itself to the shard of a stored name, past all rules."""
        deadline_s = self._timer.time() + TIMEOUT_S
        self._send(RoutedRequest(self, kind, command, key, None, slot, deadline_s, is_internal=True))

    def send_internal(self, group: GroupId, kind: Kind, command: bytes, slot: Slot) -> None:
        """Sends a request of the store itself to one group's leader, and retries refusals for up to
        TIMEOUT_S.
        """
        deadline_s = self._timer.time() + TIMEOUT_S
        self._send(RoutedRequest(self, kind, command, None, group, slot, deadline_s, is_internal=True))

    def send_multi_key(
        self, group: GroupId, kind: Kind, command: bytes, slot: Slot, deadline_s: float
    ) -> None:
        """Sends one group its share of a client's request for several keys or ranges.

        If the group does not own all of them, nothing happens and the slot gets ELSEWHERE.
        """
        self._send(RoutedRequest(self, kind, command, None, group, slot, deadline_s, is_multi_key=True))

    def on_frame(self, peer: str, channel: int, payload: bytes) -> None:
        """Handles a frame of forwarded requests or replies from `peer`; raises ProtocolError if malformed."""
        if channel == REQUEST_CHANNEL:
            self._forward_receiver.handle_requests(peer, payload)
        elif channel == REPLY_CHANNEL:
            self._forwarder.handle_replies(peer, payload)
        else:
            raise ProtocolError(f"unknown channel {channel}")

    def on_disconnected(self, peer: str) -> None:
        """Forgets that `peer` leads any group, and fails the requests forwarded to it."""
        for group in [group for group, leader in self._leaders.items() if leader == peer]:
            del self._leaders[group]
        self._forwarder.on_disconnected(peer)

    def expire(self) -> None:
        """Fails the forwarded requests whose deadline has passed."""
        self._forwarder.expire(self._timer.time())

    def stop(self) -> None:
        """Stops retrying, and fails the forwarded requests that are still pending."""
        self._stopped = True
        self._forwarder.abandon()

    def leader_of(self, group: GroupId) -> str | None:
        """Returns the group's leader, as far as this node knows; None if it knows none."""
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
            self._timer.call_later(_LEADER_REFRESH_INTERVAL_S, self._refreshing.discard, group)

        self.send_internal(group, Kind.READ, steps.encode_state_query(0), CallbackSlot(on_reply))

    def find_new_owner(self, group: GroupId, token: bytes) -> GroupId | None:
        """Returns the group to which a group led here has moved the token; None if it has not moved."""
        member = self._groups.get(group)
        if member is None or not member.is_leader or not isinstance(member.store, ShardStore):
            return None
        return member.store.ownership.find_new_owner(token)

    def is_serving(self, group: GroupId, token: bytes) -> bool:
        """Returns whether this node leads the group, and the group owns the token."""
        member = self._groups.get(group)
        return (
            member is not None
            and member.is_leader
            and isinstance(member.store, ShardStore)
            and contains(member.store.ownership.owned, token)
        )

    def can_reach(self, node: str) -> bool:
        """Returns whether `node` is this node, or is connected to it."""
        link = self._links.get(node)
        return node == self._node or (link is not None and link.connected)

    def on_written(self, command: bytes) -> None:
        """Evicts the keys of a write that is about to be answered, so that its client reads what it wrote."""
        if command[0] != COVERED:
            for key in all_keys(command):
                self.evict(key)

    def on_refused(self, request: RoutedRequest, error: str) -> None:
        """Handles an attempt that certainly had no effect: retries now or after a back-off, or replies with
        an error at the deadline. A multi-key request whose keys have moved gets ELSEWHERE at once, so that
        its sender splits it anew.
        """
        if request.is_multi_key and (
            error.startswith(ELSEWHERE) or not self._maps.members_of(request.group or 0)
        ):
            self._maps.mark_outdated()
            request.slot.resolve(f"{ELSEWHERE}0", None, None)
            return
        now_s = self._timer.time()
        request.failed_attempts += 1
        request.member_index += 1
        has_new_leader = request.group is not None and self._learn_leader(request.group, error)
        if has_new_leader and request.failed_attempts < _MAX_IMMEDIATE_ATTEMPTS:
            self._send(request)
            return
        if error.startswith("-TRYAGAIN") and request.failed_attempts == 1:
            # Refused by the log: the retry waits at the leader until the cutover ends (cutover_pause.py).
            self._send(request)
            return
        if request.key is not None:
            self._reroute(request, error)
            if request.group is not None and request.failed_attempts < _MAX_IMMEDIATE_ATTEMPTS:
                self._send(request)
                return
        backoff_s = min(_BACKOFF_STEP_S * request.failed_attempts, _MAX_BACKOFF_S)
        if now_s + backoff_s >= request.deadline_s or self._stopped:
            request.slot.resolve(self._make_final_error(request, error), None, None)
        else:
            self._timer.call_later(backoff_s, self._send, request)

    def _learn_leader(self, group: GroupId, error: str) -> bool:
        """Remembers the leader that a refusal names, or forgets the group's leader on a NOTLEADER or a
        LED_BY without a name. Returns whether a new leader was named.
        """
        if error == LED_BY or error.startswith("-NOTLEADER"):
            self._leaders.pop(group, None)
        elif error.startswith(LED_BY):
            leader = error.removeprefix(LED_BY)
            if leader != self._leaders.get(group):
                self._leaders[group] = leader
                return True
        return False

    def _reroute(self, request: RoutedRequest, error: str) -> None:
        """Directs a request to the group that the refusal names, or else lets the map decide.

        ELSEWHERE also marks this node's map as outdated.
        """
        request.group = None
        if error.startswith(ELSEWHERE):
            request.group = int(error.removeprefix(ELSEWHERE)) or None
            self._maps.mark_outdated()
            # A group's preferred leader is the first of its members.
            request.member_index = 0

    def _make_final_error(self, request: RoutedRequest, error: str) -> str:
        """Returns the error reply for a request that has run out of time: a TRYAGAIN as it is, and otherwise
        why the shard is unavailable.
        """
        if error.startswith("-TRYAGAIN"):
            return error
        group = request.group if request.key is None else self._maps.group_of(request.key)
        return make_unavailable_error(self._maps, group)

    def _send(self, request: RoutedRequest) -> None:
        """Makes one attempt: passes the request to its key's rule, a read replica or the group's leader.

        Only a read's first attempt may go to a replica. Without a map or a node to ask, the attempt counts as
        refused.
        """
        if self._maps.current is not self._cached_map:
            self._refresh_from_map()
        if self.has_rules and self._try_rule_handler(request):
            return
        if request.group is None:
            group = self._maps.group_of(request.key or b"")
            if group is None:
                self._maps.mark_outdated()
                request.resolve(
                    "-NOTLEADER the store has no map yet; nothing happened, try again", None, None
                )
                return
            request.group = group
        group = request.group
        member = self._groups.get(group)
        if (
            self._readers
            and request.kind is Kind.READ
            and not request.failed_attempts
            and not request.is_for_cache
            and group in self._readers
        ):
            reader = self._choose_next_reader(group)
            if reader == self._node and member is not None and member.leader is not None:
                self._serve(member, request.kind, request.command, request, request.is_internal)
                return
            if reader != self._node and self.can_reach(reader):
                data = wrap(request.kind, request.is_internal, group, request.command, True)
                self._forward(reader, request.kind, data, request)
                return
        if member is not None and member.is_leader:
            self._serve(member, request.kind, request.command, request, request.is_internal)
            return
        leader = self._guess_leader(group, member, request.member_index)
        if leader is None or leader == self._node:
            request.resolve(f"{LED_BY}", None, None)
            return
        self._forward(
            leader, request.kind, wrap(request.kind, request.is_internal, group, request.command), request
        )

    def _try_rule_handler(self, request: RoutedRequest) -> bool:
        """Offers a request to the hot-key rule handler, and returns whether the handler took the request.

        Internal requests, and those without a key or with the `COVERED` prefix byte, are not offered.
        """
        if self.rule_handler is None or request.key is None or request.command[0] == COVERED:
            return False
        return not request.is_internal and self.rule_handler(request)

    def _forward(self, node: str, kind: Kind, data: bytes, slot: Slot) -> None:
        """Queues a request for another node, to be sent in this iteration's batch."""
        if not self._outgoing:
            self._timer.call_soon(self._flush)
        self._outgoing.setdefault(node, []).append((kind, data, slot))

    def _refresh_from_map(self) -> None:
        """Rebuilds the rule book and the read replicas from the latest map."""
        self._cached_map = current = self._maps.current
        self._rule_book = RuleBook(current)
        self.has_rules = bool(self._rule_book)
        shards = () if current is None else current.shards.values()
        self._readers = {
            placement.group: placement.nodes[: placement.readers + 1]
            for placement in shards
            if placement.readers
        }

    def _choose_next_reader(self, group: GroupId) -> str:
        """Returns the group's next reader in rotation, so that a node's own clients do not overload it."""
        self._round_robin += 1
        readers = self._readers[group]
        return readers[self._round_robin % len(readers)]

    def _guess_leader(self, group: GroupId, member: GroupMember | None, member_index: int) -> str | None:
        """Returns the group's known leader, or else the other member that `member_index` selects; None if
        there is no other member.
        """
        leader = member.leader if member is not None else self._leaders.get(group)
        if leader is not None:
            return leader
        others = [name for name in self._maps.members_of(group) if name != self._node]
        return others[member_index % len(others)] if others else None

    def _flush(self) -> None:
        """Forwards the requests that were queued in this loop iteration, in one batch per node."""
        outgoing = self._outgoing
        self._outgoing = {}
        deadline_s = self._timer.time() + TIMEOUT_S
        for node, requests in outgoing.items():
            self._forwarder.forward(node, requests, deadline_s)

    def _on_forwarded(self, kind: Kind, data: bytes, slot: Slot) -> None:
        """Serves a request that another node forwarded, if this node leads the group or may serve it as a
        follower read. Otherwise replies with the group's leader, as far as it is known.
        """
        _, is_internal, group, command = unwrap(data)
        member = self._groups.get(group)
        if member is not None and (
            member.is_leader or (allows_follower_read(data) and member.leader is not None)
        ):
            self._serve(member, kind, command, slot, is_internal)
        else:
            slot.resolve(f"{LED_BY}{(member and member.leader) or ''}", None, None)
