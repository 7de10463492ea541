"""Clients of one lock, as a process: `faultlab-node lock-clients --config FILE`.

Each client is a Locust user in a thread, and no Locust worker, because the clients are the targets of faults.
A master may replace a paused worker's users, a worker quits if it loses its master, and under gevent one
blocking gRPC call would stall all users of a pod.
"""
