"""Runs a copy of a Docker Compose application on Kubernetes."""
