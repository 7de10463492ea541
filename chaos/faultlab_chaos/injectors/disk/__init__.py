"""Disks that are slow or full, fail, lose unsynced writes or corrupt files.

The fault must see every sync, or it would lose durable data and blame the store. So the tracer stops at each
system call, although that is slow. Patched call sites miss calls, and a seccomp filter cannot be removed.
Open files bypass FUSE. The device mapper and I/O throttles need root, and nothing would remove them. Filling
a volume would usually fill the node's disk.
"""
