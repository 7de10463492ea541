"""Clients of one lock, as a process: `faultlab-node lock-clients --config FILE`."""
