"""The configurations in a member's log, so that a truncation can restore the previous one (thesis, 4.1)."""

from collections.abc import Iterable

from faultlab.systems.raft.core.configuration import Configuration


class ConfigurationHistory:
    """The snapshot's configuration and those of the entries after the snapshot, oldest first."""

    __slots__ = ("_configurations",)

    def __init__(self, index: int, configuration: Configuration) -> None:
        self._configurations = [(index, configuration)]

    @property
    def latest(self) -> Configuration:
        """The configuration in force: the last in the log, committed or not."""
        return self._configurations[-1][1]

    @property
    def latest_index(self) -> int:
        """The index of the entry or snapshot that contains the latest configuration."""
        return self._configurations[-1][0]

    @property
    def base(self) -> Configuration:
        """The snapshot's configuration."""
        return self._configurations[0][1]

    def extend(self, configurations: Iterable[tuple[int, Configuration]]) -> None:
        """Records newly appended configurations with their indexes."""
        self._configurations += configurations

    def truncate(self, last: int) -> None:
        """Drops the configurations after index `last`, but never the snapshot's."""
        configurations = self._configurations
        while len(configurations) > 1 and configurations[-1][0] > last:
            configurations.pop()

    def compact(self, index: int) -> None:
        """Drops the oldest configurations, so that the one in force at `index` becomes the base."""
        configurations = self._configurations
        while len(configurations) > 1 and configurations[1][0] <= index:
            del configurations[0]

    def at(self, index: int) -> Configuration:
        """Returns the configuration in force at `index`; raises ValueError for an index before
        the snapshot."""
        for entry_index, configuration in reversed(self._configurations):
            if entry_index <= index:
                return configuration
        raise ValueError(
            f"the configuration at {index} is compacted; known are those from {self._configurations[0][0]} on"
        )

    def since(self, index: int) -> list[Configuration]:
        """Returns the configuration in force at `index`, followed by all later configurations."""
        later = [configuration for entry_index, configuration in self._configurations if entry_index > index]
        return [self.at(max(index, self._configurations[0][0])), *later]
