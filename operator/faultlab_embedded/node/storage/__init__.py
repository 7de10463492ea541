"""Volumes and their contents."""
