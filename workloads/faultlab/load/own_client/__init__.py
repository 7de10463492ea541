"""The load with a user's own client (`speaks: client`).

The client runs in a child process (`host`), which gevent has not patched, and which the load can replace. For
the load that process is one more driver (`process`), so `load/client.py` records its operations like any
others. `worker` adds what comes before and after the load: `trial` and `final_reads`.
"""
