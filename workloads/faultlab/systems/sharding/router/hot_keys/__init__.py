"""Serves keys that a mitigation applies to: cached, sub-sharded or scattered keys."""
