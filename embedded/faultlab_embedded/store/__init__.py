"""Object storage, updates and watches. `Registry` is the only entry point."""
