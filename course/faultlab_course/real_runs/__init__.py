"""The course on real processes: the scenario of a lesson, and a finished run as a lesson shows it."""
