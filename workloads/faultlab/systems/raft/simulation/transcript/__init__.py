"""Raft transcripts: scripted runs of the real core, as in etcd/raft (docs/systems/raft-transcripts)."""
