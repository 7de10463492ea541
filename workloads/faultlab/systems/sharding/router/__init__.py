"""Routes a request from any node to the one that serves it."""
