"""The user's files: manifests that a command reads, and folders that it writes."""
