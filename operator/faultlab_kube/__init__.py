"""Finds the Kubernetes API server and its credentials, in the same way for the command line and the operator.

`objects` reads the server's objects. Only `remote` imports an HTTP client, so small commands start fast.
"""
