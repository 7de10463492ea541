"""Counts operations for Locust's page and its Faults tab."""
