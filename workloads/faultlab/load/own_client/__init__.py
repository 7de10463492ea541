"""The load with a user's own client (`speaks: client`).

The client runs in a child process (`host`), which gevent has not patched, and which the load can replace. For
the load that process is one more driver (`process`), so `load/client.py` records its operations like any
others. `worker` adds what comes before and after the load: `trial` and `final_reads`.

Under gevent, a driver that blocks in C would stop every user, and in a thread its crash would take the
history with it. A mistake in a client looks like a store that loses data, so an exception means an unknown
outcome unless the client says otherwise, and the final reads use a new process, which has no cache.
"""
