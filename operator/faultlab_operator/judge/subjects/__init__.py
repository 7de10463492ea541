"""What a run has tested: a store, a service, or a system with clients of its own."""
