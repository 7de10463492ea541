"""Simulated machines with their clocks, disks and network."""
