"""Resolves the Kubernetes API server and credentials: one answer for the command line and the operator.

Knows no HTTP client, and imports nothing that a small command would wait for.
"""
