"""Turns a finished run into the documents that the web UI shows."""
