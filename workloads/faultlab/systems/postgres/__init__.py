"""The keeper: decides which PostgreSQL server of a ReplicatedStore leads, and makes the others follow it."""
