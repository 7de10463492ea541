"""Converts Chaos Mesh manifests into the lab's faults and Scenarios."""
