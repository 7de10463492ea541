"""Turns a finished run into the documents that the lab's page shows."""
