"""Finds the cluster that a command means, and talks to its API server and operator."""
