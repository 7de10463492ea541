"""Derives independent random streams from one seed, so that an extra draw in one changes no other.

Python seeds `random.Random` with the bytes of a string, so the streams are the same in every process,
whatever PYTHONHASHSEED is.
"""

from random import Random


class RandomStreams:
    """The random generators of one run, one for each purpose."""

    def __init__(self, seed: int) -> None:
        self.seed = seed
        self.options = self.stream("options")
        """Decides the options of the run."""
        self.network = self.stream("network")
        """Decides the network's delays, losses and duplicates."""
        self.disk = self.stream("disk")
        """Decides disk latencies, and what survives a power cut."""
        self.clocks = self.stream("clocks")
        """Decides clock offsets and rates."""
        self.crashes = self.stream("crashes")
        """Decides how a process ends."""
        self.clients = self.stream("clients")
        """Decides the clients' requests, targets and timing."""
        self.transactions = self.stream("transactions")
        """Decides which runs use transactions."""
        self.membership = self.stream("membership")
        """Decides which members join and leave."""

    def stream(self, name: str) -> Random:
        """Returns a new generator for `name`. The same name always gives the same numbers."""
        return Random(f"{self.seed}/{name}")
