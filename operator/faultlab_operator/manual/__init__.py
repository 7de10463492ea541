"""Reads, searches and renders the manual, for the operator and `faultlab docs`."""
