"""The replicated state machine: a key-value store with sessions and transactions."""
