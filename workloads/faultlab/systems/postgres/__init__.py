"""The failover agent: decides which PostgreSQL server of a ReplicatedStore leads, and makes the others
follow.
"""
