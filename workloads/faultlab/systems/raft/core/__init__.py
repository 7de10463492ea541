"""The Raft algorithm without I/O: messages and ticks in, a `Ready` out. Start at raft.py."""
