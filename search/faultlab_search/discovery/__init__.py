"""Reads what runs in a namespace, which systems that makes up, and what may be done to their data."""
