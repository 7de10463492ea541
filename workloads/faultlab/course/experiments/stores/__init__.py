"""Scripted runs of the key-value stores: leaderless, multi-leader, Raft and sharded. Start with script.py."""
