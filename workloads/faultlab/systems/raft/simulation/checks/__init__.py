"""Observes simulated members: safety invariants and coverage marks."""
