"""Clients of one lock, as a process: `faultlab-node lockers --config FILE`."""
