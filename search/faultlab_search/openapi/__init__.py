"""Generates a Locust file, with an audit, from the OpenAPI document of a service."""
