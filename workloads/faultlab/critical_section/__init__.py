"""What the locks of a comparison are to protect, and who sees when they do not."""
