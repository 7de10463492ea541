"""Everything that needs ptrace in a container is done by one small worker process, its tracer.

`worker.py` is that process, and `attachments.py` is the agent's interface to it. Each fault is one of the
worker's `effects` and has a lease of its own. When the worker ends, for whatever reason, the kernel detaches
it and every effect is over. The worker and all that it imports use only the standard library.
"""
