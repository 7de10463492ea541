"""A member's durable storage: a locked data directory with a log and snapshots."""
