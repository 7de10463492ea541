"""What a store's keys hold and what commands do to them: a module for each type or job, one table of all."""
