"""The etcd calls that a lock needs, over one connection: transactions, leases and watches.

The messages come from aetcd, whose own client is for asyncio. They are sent over gRPC's synchronous channel,
which has less latency for a thread. Every failure raises `RpcError` or TimeoutError.
"""

import importlib
import os
import queue
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

from faultlab.locks.contract import LockError

MAX_DEADLINE_SKEW_S: Final = 0.05
"""The largest difference between the times at which a connection's two ends see a deadline pass."""


class EtcdClient:
    """A connection to etcd, for one thread at a time."""

    def __init__(
        self, host: str, port: int, timeout_s: float, user: str | None = None, password: str | None = None
    ) -> None:
        """Connects, and logs in if there is a password. A failed login raises like any other request."""
        grpc, self.rpc = import_libraries()
        self.RpcError = grpc.RpcError
        self.timeout_s = timeout_s
        """The reply timeout; it may be changed between requests."""
        # gRPC would send even a request for 127.0.0.1 through `http_proxy`.
        self._channel = grpc.insecure_channel(
            f"[{host}]:{port}" if ":" in host else f"{host}:{port}", [("grpc.enable_http_proxy", 0)]
        )
        self._call_options: dict[str, Any] = {}
        if password is not None:
            request = self.rpc.AuthenticateRequest(name=user or "", password=password)
            try:
                response = self.rpc.AuthStub(self._channel).Authenticate(request, timeout=timeout_s)
                self._call_options = {"metadata": (("token", response.token),)}
            except grpc.RpcError as error:
                # Like etcdctl, go on without a login, so that clients can get theirs before it is required.
                if error.details() != "etcdserver: authentication is not enabled":
                    self._channel.close()
                    raise
        self._kv = self.rpc.KVStub(self._channel)
        self._leases = self.rpc.LeaseStub(self._channel)
        self._keep_alives: _KeepAlives | None = None

    def transact(
        self, operations: Sequence[Any], provided: Sequence[Any] = (), otherwise: Sequence[Any] = ()
    ) -> Any:
        """Atomically runs `operations` if every comparison in `provided` is true, and `otherwise` if not."""
        request = self.rpc.TxnRequest(compare=provided, success=operations, failure=otherwise)
        return self._kv.Txn(request, timeout=self.timeout_s, **self._call_options)

    def grant(self, ttl_s: int) -> int:
        """Grants a lease and returns its id."""
        request = self.rpc.LeaseGrantRequest(TTL=ttl_s)
        return int(self._leases.LeaseGrant(request, timeout=self.timeout_s, **self._call_options).ID)

    def revoke(self, lease: int) -> None:
        """Revokes a lease, which deletes its keys."""
        request = self.rpc.LeaseRevokeRequest(ID=lease)
        self._leases.LeaseRevoke(request, timeout=self.timeout_s, **self._call_options)

    def keep_alive(self, lease: int) -> Callable[[], int]:
        """Sends a lease renewal without blocking other requests. The returned function waits for the new TTL
        in seconds, which is 0 if the lease has expired."""
        if self._keep_alives is None:
            self._keep_alives = _KeepAlives(self._leases, self._call_options)
        return self._keep_alives.send(self.rpc.LeaseKeepAliveRequest(ID=lease), self.timeout_s)

    def await_change(self, key: bytes, since: int, wait_s: float, lease: int, every_s: float) -> bool:
        """Returns whether the key changed after revision `since`, or the lease ended, within `wait_s`. Renews
        the lease every `every_s` meanwhile, which keeps many waiters cheap."""
        finished = threading.Event()
        renewal_lock = threading.Lock()
        until = time.monotonic() + wait_s
        renewal_errors: list[Exception] = []

        def requests() -> Iterator[Any]:
            watch = self.rpc.WatchCreateRequest(key=key, start_revision=since + 1)
            yield self.rpc.WatchRequest(create_request=watch)
            while not finished.wait(every_s):
                with renewal_lock:
                    try:
                        if finished.is_set() or self.keep_alive(lease)() <= 0:
                            break
                    except (self.RpcError, TimeoutError) as error:
                        renewal_errors.append(error)
                        break
            # etcd keeps a watch open after its requests have ended, so the call has to be cancelled.
            finished.set()
            responses.cancel()

        responses = self.rpc.WatchStub(self._channel).Watch(requests(), timeout=wait_s, **self._call_options)
        try:
            next((response for response in responses if response.events or response.canceled), None)
        except self.RpcError:
            # Either side may see the deadline first, and each reports a different error.
            if not finished.is_set() and time.monotonic() < until - MAX_DEADLINE_SKEW_S:
                raise
        finally:
            finished.set()
            responses.cancel()
            with renewal_lock:  # nobody else may read the next reply about the lease
                pass
        if renewal_errors:
            raise renewal_errors[0]
        return time.monotonic() < until

    def close(self) -> None:
        """Closes the stream of lease renewals, if there is one, and the channel."""
        if self._keep_alives is not None:
            self._keep_alives.close()
        self._channel.close()


class _KeepAlives:
    """One stream for all lease renewals, since opening one takes longer than a transaction."""

    def __init__(self, leases: Any, options: dict[str, Any]) -> None:
        self._requests: queue.SimpleQueue[Any] = queue.SimpleQueue()
        self._responses: queue.SimpleQueue[Any] = queue.SimpleQueue()
        self._stream = leases.LeaseKeepAlive(iter(self._requests.get, None), **options)
        threading.Thread(target=self._listen, name="etcd leases", daemon=True).start()

    def send(self, request: Any, timeout_s: float) -> Callable[[], int]:
        """Sends a renewal.

        Returns a function that waits for the reply and returns the new TTL in seconds, or raises TimeoutError
        or the stream's error.
        """
        until = time.monotonic() + timeout_s
        self._requests.put(request)

        def await_ttl() -> int:
            while True:
                try:
                    response = self._responses.get(timeout=max(0.0, until - time.monotonic()))
                except queue.Empty:
                    raise TimeoutError("no answer about the lease") from None
                if isinstance(response, Exception):
                    raise response
                if response.ID == request.ID:
                    return int(response.TTL)

        return await_ttl

    def close(self) -> None:
        """Ends the requests and cancels the stream."""
        self._requests.put(None)
        self._stream.cancel()

    def _listen(self) -> None:
        """Queues the stream's replies, and finally an exception for its end or failure.

        Runs in the background, because the stream has no per-reply deadline.
        """
        try:
            for response in self._stream:
                self._responses.put(response)
            self._responses.put(TimeoutError("etcd ended the stream of its leases"))
        except Exception as error:
            self._responses.put(error)


def import_libraries() -> tuple[Any, Any]:
    """Returns the modules of gRPC and of etcd's messages, after making the system's DNS resolver gRPC's
    default. Raises LockError if they are not installed.
    """
    # gRPC's own resolver merges lines of /etc/hosts that share a name. If the members share a name besides
    # their own, every member's name would resolve to the first member.
    os.environ.setdefault("GRPC_DNS_RESOLVER", "native")
    try:
        return importlib.import_module("grpc"), importlib.import_module("aetcd.rpc")
    except ImportError as error:
        raise LockError(
            f"locks on etcd need the package aetcd: pip install 'faultlab[locks]' ({error})"
        ) from error
