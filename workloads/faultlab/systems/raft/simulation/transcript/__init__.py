"""Raft transcripts: scripted runs of the real core, as in etcd/raft.

They and their notation are in tests/unit/workloads/systems/raft/core/transcripts.
"""
