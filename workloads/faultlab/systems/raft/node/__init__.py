"""Drives a core, its state machine and its storage, in a process or in the simulator."""
