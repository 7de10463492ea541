"""Runs many Raft groups in one process, with a shared log and shared links."""
