"""The models: what operations mean on a register, a list, a lock or a key-value store."""
