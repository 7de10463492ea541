"""Threads that enter pods' networks in parallel, so that many pods are cut almost simultaneously.

Closing a netlink socket after a transaction that removed something makes the kernel wait for a grace period
(about 10 ms, nf_tables' `rcu_barrier`). The caller does not wait for that: it gets the result as soon as the
transaction is in force, and other threads close the socket.
"""

from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Final

from faultlab_chaos.agent.namespaces import NetworkNamespace
from faultlab_chaos.injectors import nftables
from faultlab_chaos.injectors.partition.tables import Partitions

_THREADS: Final = 8


class PodWorkers:
    """A thread pool that runs functions on the partition tables of pods.

    Excess work waits for a free thread.
    """

    def __init__(self) -> None:
        self._pool = ThreadPoolExecutor(_THREADS, "pods")
        self._closing = ThreadPoolExecutor(_THREADS, "closing")

    def start[T](self, namespace: NetworkNamespace, work: Callable[[Partitions], T]) -> Future[T]:
        """Starts `work` on the namespace's tables in a pool thread, and returns its future.

        The namespace may be closed once the future is done.
        """

        def visit() -> T:
            # Only the socket is made inside: `submit` may start a thread, which would stay there.
            kernel = namespace.run(nftables.Kernel)
            try:
                return work(Partitions(kernel))
            finally:
                self._closing.submit(kernel.close)

        return self._pool.submit(visit)

    def run[T](self, namespace: NetworkNamespace, work: Callable[[Partitions], T]) -> T:
        """Starts `work` and waits for its result. Raises NamespaceRefused or what `work` raises."""
        return self.start(namespace, work).result()

    def shutdown(self) -> None:
        """Stops the pool, after waiting until all work is done and every socket is closed."""
        self._pool.shutdown()
        self._closing.shutdown()
