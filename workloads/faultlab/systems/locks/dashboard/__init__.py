"""Locust's dashboard for a LockComparison, as a process: `faultlab-node lock-dashboard --config FILE`.

Importing its modules imports Locust, which patches the whole process with gevent.
"""
