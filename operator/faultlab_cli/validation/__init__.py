"""Checks manifests before anything starts, and reports all their mistakes together.

A check here reports only what the API server or the operator would refuse. They still validate everything.
"""
