"""Collects a running scenario's events, histories and Locust reports."""
