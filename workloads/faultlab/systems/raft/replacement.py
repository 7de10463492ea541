"""Implements `faultlab-node raft --replace`, which replaces a member that runs without the operator.

The leader removes the id whose data is lost, and adds the name again under a new id. This process then starts
under the new id as a learner, and the leader promotes it once it has caught up.
"""

import http.client
import json
import logging
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import msgspec

from faultlab.contract.addresses import format_host_port, format_url_host
from faultlab.contract.member import (
    KEY_HEADER,
    MembershipReply,
    MembershipRequest,
    PeerAddress,
    RaftConfig,
    RaftStatus,
)
from faultlab.runtime.peers.key import read_key
from faultlab.systems.raft.admin_commands import compute_admin_token
from faultlab.systems.raft.errors import RaftError

log = logging.getLogger("faultlab.raft")

_DEADLINE_S = 30.0
_RETRY_S = 0.25
_REPEAT_S = 2.0
_TIMEOUT_S = 5.0


class NotReplaced(RaftError):
    """The cluster did not give this member a new id."""


def replace(config: RaftConfig, name: str) -> RaftConfig:
    """Asks the leader for a new id for the member `name`, and returns the configuration to start it with.

    Returns once a committed configuration contains the new id. A thread then repeats the request until the
    member is a voter, because a leader change loses the request. Raises NotReplaced after half a minute.
    """
    cluster = _AdminClient(config, name)
    status = cluster.fetch_leader_status()
    configuration = status.configuration
    assert configuration is not None
    lost = [member.id for member in (*configuration.voters, *configuration.learners) if member.name == name]
    by_name = {peer.name: peer for peer in config.members}
    voter_names = {member.name for member in configuration.voters} | {name}
    unknown = sorted(voter_names - by_name.keys())
    if unknown:
        raise NotReplaced(
            f"{', '.join(unknown)} are members of {config.cluster!r} and not in the configuration file; add"
            " their addresses there first"
        )
    request = MembershipRequest(tuple(by_name[voter_name] for voter_name in sorted(voter_names)), tuple(lost))
    log.info("asking the leader %s to replace %s", status.leader, ", ".join(lost) or name)
    ids = cluster.request_until_new_id(request, lost)
    threading.Thread(target=cluster.request_until_reached, args=(request,), daemon=True).start()
    members = tuple(msgspec.structs.replace(peer, id=ids.get(peer.name, peer.id)) for peer in config.members)
    return msgspec.structs.replace(config, members=members, initial_state="existing")


class _AdminClient:
    """Calls the admin ports of the other members."""

    def __init__(self, config: RaftConfig, name: str) -> None:
        self._config = config
        self._name = name
        self._others = [peer for peer in config.members if peer.name != name]
        self._non_members: set[str] = set()
        """Servers that respond on a member's admin port but are not members."""
        self._headers = {"Content-Type": "application/json"}
        if config.peer_key_file is not None:
            self._headers[KEY_HEADER] = compute_admin_token(
                config.cluster, read_key(Path(config.peer_key_file))
            )

    def fetch_leader_status(self) -> RaftStatus:
        """Polls the other members until one leads, and returns its status; raises NotReplaced at the
        deadline.
        """
        names = ", ".join(peer.name for peer in self._others)
        log.info(
            "looking for the leader of %s among %s, for %.0f s", self._config.cluster, names, _DEADLINE_S
        )
        for _ in self._iter_attempts("a leader to be found"):
            for peer in self._others:
                status = self._fetch_status(peer)
                if status is not None and status.role == "leader":
                    return status
        raise AssertionError

    def _fetch_status(self, peer: PeerAddress) -> RaftStatus | None:
        """Returns a peer's `/status`, or None. A peer with an unreadable reply is noted as a non-member."""
        response = self._call(peer, "/status", None)
        if response is None:
            return None
        try:
            return msgspec.json.decode(response[1], type=RaftStatus)
        except msgspec.MsgspecError:
            self._non_members.add(_format_admin_address(peer))
            return None

    def request_until_new_id(self, request: MembershipRequest, lost: list[str]) -> dict[str, str]:
        """Repeats the request until the member has a committed id that is not in `lost`; returns all ids by
        name. Raises NotReplaced at the deadline or if the request is refused.
        """
        for _ in self._iter_attempts(f"a new id of {self._name}"):
            reply = self._request_membership(request)
            if reply is not None and reply.committed:
                configuration = reply.configuration
                ids = {member.name: member.id for member in (*configuration.voters, *configuration.learners)}
                if ids.get(self._name, lost[0] if lost else "") not in (*lost, ""):
                    return ids
        raise AssertionError

    def request_until_reached(self, request: MembershipRequest) -> None:
        """Repeats the request, without a deadline, until the membership change is complete.

        Raises NotReplaced if the request is refused.
        """
        while (reply := self._request_membership(request)) is None or not reply.reached:
            time.sleep(_REPEAT_S)

    def _request_membership(self, request: MembershipRequest) -> MembershipReply | None:
        """Sends the request to the members in turn, and returns the leader's reply; None if no leader
        answers. Raises NotReplaced if a member refuses the request.
        """
        body = msgspec.json.encode(request)
        for peer in self._others:
            response = self._call(peer, "/membership", body)
            if response is None:
                continue
            status_code, response_body = response
            if status_code == 409:
                continue  # This member does not lead.
            try:
                if status_code not in (200, 202):
                    reason = json.loads(response_body).get("error", status_code)
                    raise NotReplaced(f"{peer.name} refuses: {reason}")
                return msgspec.json.decode(response_body, type=MembershipReply)
            except ValueError, AttributeError, msgspec.MsgspecError:
                self._non_members.add(_format_admin_address(peer))
        return None

    def _call(self, peer: PeerAddress, path: str, body: bytes | None) -> tuple[int, bytes] | None:
        """Returns the status code and body of an HTTP call, a POST if `body` is given; None without a
        response.
        """
        url = f"http://{format_url_host(peer.host)}:{peer.admin_port}{path}"
        request = urllib.request.Request(url, body, self._headers, method="POST" if body else "GET")
        try:
            with urllib.request.urlopen(request, timeout=_TIMEOUT_S) as response:
                return response.status, response.read()
        except urllib.error.HTTPError as error:
            return error.code, error.read()
        except http.client.HTTPException:
            self._non_members.add(_format_admin_address(peer))
            return None
        except OSError:
            return None

    def _iter_attempts(self, waiting_for: str) -> Iterator[None]:
        """Yields once per attempt, with pauses, and raises NotReplaced at the deadline."""
        end_s = time.monotonic() + _DEADLINE_S
        while time.monotonic() < end_s:
            yield
            time.sleep(_RETRY_S)
        strangers = ", ".join(sorted(self._non_members))
        raise NotReplaced(
            f"waited {_DEADLINE_S:.0f} s for {waiting_for} of {self._config.cluster!r}; "
            "a majority of the other"
            f" members ({', '.join(peer.name for peer in self._others)}) has to run"
            + (f", and what answers at {strangers} is not a member's adminPort" if strangers else "")
        )


def _format_admin_address(peer: PeerAddress) -> str:
    return format_host_port(peer.host, peer.admin_port)
