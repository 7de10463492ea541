"""Commands that read many keys across shards: RANGE, COUNT, SUM, DBSIZE, KEYS and SCAN."""
