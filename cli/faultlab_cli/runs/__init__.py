"""Runs a scenario, shows it, and fetches and compares results."""
