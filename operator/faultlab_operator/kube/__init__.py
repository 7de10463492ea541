"""Access to the API server: reading, applying, statuses and Events.

This module imports nothing, so that `resources` and `conditions` load without the Kubernetes client.
"""
