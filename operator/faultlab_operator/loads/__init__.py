"""LoadTest: its resource, its pod and its reconciler."""
