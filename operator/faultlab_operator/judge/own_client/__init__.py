"""Judges what a user's own client recorded, as far as that differs from the lab's own clients.

Registers and lists go through the general checkers. `sets`, `queues` and `logs` measure the other workloads,
each into `StoreContents`. For all five, `ending` decides when a write that is missing counts as lost.
"""
