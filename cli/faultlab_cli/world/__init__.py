"""Where a command's lab runs: the choice of a world, and the embedded world with its images."""
