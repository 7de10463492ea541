"""Merge patch, strategic merge patch and server-side apply."""
