"""Older connections are ended through the process that holds them, and only if they are still idle."""

import errno
import os
import select
import socket
from collections.abc import Callable, Iterator
from contextlib import closing
from typing import NamedTuple, NoReturn

import pytest

from faultlab_chaos import linux_calls, sock_diag
from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.injectors.disconnect import Descriptor, disconnect
from faultlab_chaos.injectors.http import direct
from faultlab_chaos.injectors.network import established

from tests.support.platforms import require_linux


@pytest.fixture(autouse=True)
def _require_pidfd_getfd() -> None:
    require_linux()
    with pytest.raises(OSError) as raised:  # noqa: PT011 - the errno is checked below.
        linux_calls.pidfd_getfd(-1, 0)
    if raised.value.errno != errno.EBADF:
        pytest.skip("needs pidfd_getfd, which a container without CAP_SYS_PTRACE forbids")


@pytest.mark.parametrize(
    ("then", "ended", "left"), [("nothing", 1, 0), ("a request", 0, 1), ("a close", 0, 0)]
)
def test_what_happens_after_the_list_was_made_counts(
    monkeypatch: pytest.MonkeyPatch, then: str, ended: int, left: int
) -> None:
    list_sockets = sock_diag.iter_tcp_sockets

    def outdated_list(*arguments: object) -> Iterator[sock_diag.TcpSocket]:
        yield from list(list_sockets(*arguments))
        if then == "a request":
            caller.sendall(b"POST")
            assert select.select([accepted], [], [], 10)[0]
        elif then == "a close":
            accepted.close()

    monkeypatch.setattr(direct, "_has_answered", lambda *_: True)
    monkeypatch.setattr(direct, "is_probe_port", lambda _: False)
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        socket.create_connection(server.getsockname()) as caller,
        server.accept()[0] as accepted,
        closing(direct.DirectConnections(server.getsockname()[1], with_loopback=True)) as connections,
    ):
        connections.begin(0)
        monkeypatch.setattr(sock_diag, "iter_tcp_sockets", outdated_list)
        connections.update(0, end=True)
        assert (connections.ended, connections.ended_in_use, connections.open_count) == (ended, 0, left)


class Older(NamedTuple):
    server: socket.socket
    caller: socket.socket
    connections: direct.DirectConnections


@pytest.fixture
def older(monkeypatch: pytest.MonkeyPatch) -> Iterator[Older]:
    """A connection that the server has not accepted yet."""
    monkeypatch.setattr(direct, "is_probe_port", lambda _: False)
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        socket.create_connection(server.getsockname(), 10) as caller,
        closing(direct.DirectConnections(server.getsockname()[1], with_loopback=True)) as connections,
    ):
        assert select.select([server], [], [], 10)[0]
        connections.begin(0)
        yield Older(server, caller, connections)


def fail_with(code: int) -> Callable[..., NoReturn]:
    def fail(*_: object) -> NoReturn:
        raise OSError(code, os.strerror(code))

    return fail


def test_a_connection_is_reset_at_both_ends_once_the_server_has_accepted_it(older: Older) -> None:
    for now_s in (direct.GRACE_S, 2 * direct.MAX_SEARCH_S):
        older.connections.update(now_s, end=True)
    assert (older.connections.ended, older.connections.open_count) == (0, 1)
    with older.server.accept()[0] as accepted:
        older.connections.update(2 * direct.MAX_SEARCH_S, end=True)
        assert (older.connections.ended, older.connections.open_count) == (1, 0)
        for end in (accepted, older.caller):
            with pytest.raises(ConnectionResetError):
                end.recv(1)


def test_after_its_error_a_reset_socket_reads_the_end_of_the_stream_as_after_a_real_reset(
    older: Older,
) -> None:
    with older.server.accept()[0] as accepted:
        older.connections.update(direct.GRACE_S, end=True)
        for end in (older.caller, accepted):
            with pytest.raises(ConnectionResetError):
                end.send(b"x")
            assert end.recv(1) == b""


def test_a_kernel_that_refuses_to_disconnect_a_socket_in_use_closes_it(
    monkeypatch: pytest.MonkeyPatch, older: Older
) -> None:
    monkeypatch.setattr(linux_calls, "disconnect", fail_with(errno.EBUSY))
    with older.server.accept()[0]:
        older.connections.update(direct.GRACE_S, end=True)
        assert (older.connections.ended, older.caller.recv(1)) == (1, b"")


def test_without_the_right_to_trace_only_a_connection_that_has_to_end_is_refused(
    monkeypatch: pytest.MonkeyPatch, older: Older
) -> None:
    monkeypatch.setattr(linux_calls, "pidfd_getfd", fail_with(errno.EPERM))
    with older.server.accept()[0]:
        older.connections.update(direct.GRACE_S, end=False)
        with pytest.raises(KernelRefused, match=r"ptrace_scope.*openConnections: keep"):
            older.connections.update(direct.GRACE_S, end=True)
    older.connections.update(direct.GRACE_S, end=True)


def test_a_connection_without_a_visible_process_is_refused_after_a_search(
    monkeypatch: pytest.MonkeyPatch, older: Older
) -> None:
    monkeypatch.setattr(direct, "find_descriptors", lambda *_: {})
    with older.server.accept()[0]:
        for now_s in (direct.GRACE_S, direct.MAX_SEARCH_S):
            older.connections.update(now_s, end=True)
        with pytest.raises(KernelRefused, match=r"no process .* holds it"):
            older.connections.update(direct.GRACE_S + direct.MAX_SEARCH_S, end=True)


def test_a_descriptor_that_now_belongs_to_another_socket_is_left_alone(older: Older) -> None:
    with older.server.accept()[0] as accepted:
        inode = os.fstat(accepted.fileno()).st_ino
        assert not disconnect(Descriptor(os.getpid(), older.caller.fileno(), inode))
        older.caller.sendall(b"x")
        assert accepted.recv(1) == b"x"


def test_a_network_fault_resets_only_the_idle_connections_of_its_link(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(established, "is_probe_port", lambda _: False)
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        socket.create_server(("127.0.0.1", 0)) as other_server,
        socket.create_connection(server.getsockname(), 10, ("127.0.0.87", 0)) as caller,
        server.accept()[0] as accepted,
        socket.create_connection(server.getsockname()) as other_peer,
        server.accept()[0],
        socket.create_connection(other_server.getsockname(), 10, ("127.0.0.87", 0)) as other_port,
        other_server.accept()[0],
    ):
        link = ["127.0.0.87"], [server.getsockname()[1]]
        with monkeypatch.context() as hidden:
            hidden.setattr(established, "find_descriptors", lambda *_: {})
            with pytest.raises(KernelRefused):
                established.reset_established(*link)
        assert established.reset_established(*link) == 1
        for end in (caller, accepted):
            with pytest.raises(ConnectionResetError):
                end.recv(1)
        assert not select.select([other_peer, other_port], [], [], 0)[0]
