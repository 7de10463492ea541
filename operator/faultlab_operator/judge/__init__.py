"""Computes the verdict from a run's files. Pure, apart from reading them."""
