"""Restart back-off for containers. Pure."""

INITIAL_S = 10.0
MAX_S = 300.0
RESET_AFTER_S = 600.0


class BackOff:
    """Delays restarts as the kubelet does.

    The first restart is immediate, the next comes after 10 s, and the delay doubles up to 5 minutes. Running
    for 10 minutes resets it.
    """

    def __init__(self) -> None:
        self._next_s = 0.0

    def next_delay_s(self, ran_s: float) -> float:
        """Returns the seconds to wait after a run that took `ran_s`, and advances the back-off.

        The delays are 0, INITIAL_S, and then double up to MAX_S. A run of RESET_AFTER_S or more starts them
        over.
        """
        if ran_s >= RESET_AFTER_S:
            self._next_s = 0.0
        delay = self._next_s
        self._next_s = min(MAX_S, delay * 2 or INITIAL_S)
        return delay
