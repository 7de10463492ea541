"""Reads the state of simulated members into the panels of a step. Reading does not affect a run."""
