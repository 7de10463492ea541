"""Collects the logs and terminations of a run's containers.

The logs are followed through the API server during the run, because a kubelet drops a log with its pod, and
reading the nodes' files would bypass RBAC.
"""
