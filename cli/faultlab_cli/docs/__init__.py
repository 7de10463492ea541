"""The manual as `faultlab docs` shows it."""
