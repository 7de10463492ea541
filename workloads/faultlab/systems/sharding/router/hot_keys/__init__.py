"""Serves keys that a mitigation applies to: cached, split into parts, or scattered."""
