"""Output for terminals, pipes and browsers."""
