"""Makes etcd3 0.12 (2020) work with today's protobuf, gRPC and etcd: its import, its logins and its watch.

Importing this module switches the process to protobuf's pure-Python implementation, the only one that loads
etcd3's messages. It raises LockError if another implementation is already in use, or etcd3 is missing.
"""

import os
import time
import warnings
from collections.abc import Callable, Sequence
from typing import Any, Final

from faultlab.contract.addresses import format_host_port
from faultlab.locks.contract import LockError, Lost, Unsure

_PROTOBUF_SETTING: Final = "PROTOCOL_BUFFERS_PYTHON_IMPLEMENTATION"
_was_set = _PROTOBUF_SETTING in os.environ
os.environ.setdefault(_PROTOBUF_SETTING, "python")
# gRPC's own resolver merges lines of /etc/hosts that share a name. If the members share a name besides their
# own, every member's name would resolve to the first member.
os.environ.setdefault("GRPC_DNS_RESOLVER", "native")
try:
    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):  # a hundred, from protobuf
        import etcd3
    import grpc
except TypeError as error:
    raise LockError(
        "locks on etcd need protobuf's pure-Python implementation, but this process uses another: "
        f"start it with {_PROTOBUF_SETTING}=python"
    ) from error
except ImportError as error:
    raise LockError(
        f"locks on etcd need the package etcd3: pip install 'faultlab[locks]' ({error})"
    ) from error
finally:
    if not _was_set:
        del os.environ[_PROTOBUF_SETTING]  # child processes keep the fast implementation

rpc: Final[Any] = etcd3.etcdrpc
"""etcd's generated messages and stubs."""
MAX_DEADLINE_SKEW_S: Final = 0.05
"""The largest difference between the times at which a connection's two ends see a deadline pass."""
CANCELED_WATCH_PAUSE_S: Final = 0.05
"""The pause after etcd has canceled a watch, since it may cancel the next one too."""
_STALE_LOGIN_CODES: Final = (grpc.StatusCode.UNAUTHENTICATED, grpc.StatusCode.INVALID_ARGUMENT)
"""etcd's codes for a token that has expired, and for one that is missing or older than the users' rights."""


class Etcd3Client(etcd3.Etcd3Client):  # type: ignore[misc]
    """etcd3's client of one member. The methods below log in when needed. They raise Lost if a lease does not
    exist, and Unsure for any other failure."""

    def __init__(
        self, address: tuple[str, int], timeout_s: float, user: str | None, password: str | None
    ) -> None:
        self._name = format_host_port(*address)
        host, _, port = self._name.rpartition(":")
        # gRPC would send even a request for 127.0.0.1 through `http_proxy`.
        super().__init__(host, port, timeout=timeout_s, grpc_options=[("grpc.enable_http_proxy", 0)])
        self._login = (
            None if password is None else rpc.AuthenticateRequest(name=user or "", password=password)
        )
        self._needs_login = self._login is not None

    def lease(self, ttl: int) -> Any:
        return self._call(super().lease, ttl)

    def revoke_lease(self, lease_id: int) -> None:
        self._call(super().revoke_lease, lease_id)

    def refresh_lease(self, lease_id: int) -> list[Any]:
        refresh = super().refresh_lease
        return self._call(lambda: list(refresh(lease_id)))

    def transaction(self, compare: Sequence[Any], success: Sequence[Any], failure: Sequence[Any]) -> Any:
        return self._call(super().transaction, compare, success, failure)

    def send_transaction(self, **fields: Sequence[Any]) -> Any:
        """Sends a `TxnRequest` and returns its response. Unlike `transaction`, it can sort and limit."""
        request = rpc.TxnRequest(**fields)
        return self._call(lambda: self.kvstub.Txn(request, self.timeout, metadata=self.metadata))

    def watch_once(self, key: bytes | str, timeout: float | None, start_revision: int = 0) -> bool:
        """Waits up to `timeout` seconds for a change of the key, and returns whether it may have changed.

        etcd3's own watcher is a thread that reconnects without a pause, and keeps its first token forever.
        """
        return self._call(self._watch, etcd3.utils.to_bytes(key), timeout, start_revision)

    def _watch(self, key: bytes, timeout_s: float | None, start_revision: int) -> bool:
        began = time.monotonic()
        watch = rpc.WatchRequest(
            create_request=rpc.WatchCreateRequest(key=key, start_revision=start_revision)
        )
        responses = rpc.WatchStub(self.channel).Watch(iter([watch]), timeout_s, metadata=self.metadata)
        try:
            for response in responses:
                if response.events:
                    return True
                if response.canceled:
                    break
        except grpc.RpcError:
            # Either side may see the deadline first, and each reports a different error.
            if timeout_s is None or time.monotonic() - began < timeout_s - MAX_DEADLINE_SKEW_S:
                raise
            return False
        finally:
            responses.cancel()  # etcd keeps a watch open after its requests have ended
        time.sleep(CANCELED_WATCH_PAUSE_S)
        return True

    def _call[ResultT](self, request: Callable[..., ResultT], *arguments: object) -> ResultT:
        """Runs a request, and once more after a new login if etcd has refused the token."""
        logs_in = self._needs_login
        try:
            if logs_in:
                self._log_in()
            return request(*arguments)
        except (grpc.RpcError, etcd3.Etcd3Exception) as error:
            # etcd3 replaces some of gRPC's errors by exceptions without a message.
            cause: Any = error if isinstance(error, grpc.RpcError) else error.__context__
            if cause.code() is grpc.StatusCode.NOT_FOUND:
                raise Lost("the lease expired") from error
            if logs_in or self._login is None or cause.code() not in _STALE_LOGIN_CODES:
                raise Unsure(f"etcd at {self._name}: {cause.details() or cause.code()}") from error
        self._needs_login = True
        return self._call(request, *arguments)

    def _log_in(self) -> None:
        """Gets a token. etcd3's own login also sets call credentials, which gRPC refuses without TLS."""
        try:
            token = rpc.AuthStub(self.channel).Authenticate(self._login, self.timeout).token
            self.metadata: tuple[tuple[str, str], ...] = (("token", token),)
        except grpc.RpcError as error:
            # Like etcdctl, go on without a login, so that clients can get theirs before it is required.
            if error.details() != "etcdserver: authentication is not enabled":
                raise
            self.metadata = ()
        self._needs_login = False
