"""The manual as `faultlab docs` finds and shows it."""
