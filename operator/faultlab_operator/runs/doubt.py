"""How the judge or a kind of fault declares a doubt, and reports it in a run."""

from dataclasses import dataclass
from typing import NamedTuple


@dataclass(frozen=True, kw_only=True)
class Doubt:
    """One kind of reason why a run proves too little to pass."""

    name: str
    """The name in the field `doubts` of verdict.json."""
    condition: str
    """When a run has this doubt."""
    template: str
    """A clause for the verdict, with a `{placeholder}` for each fact, and perhaps one for the `{remedy}`."""
    remedy: str
    """What the user can change."""
    invalidates: bool
    """Whether the doubt makes the run invalid. `judge/decision.py` says what can still fail an invalid run.

    Any other doubt rules out a Pass, but an unmet expectation is still a Fail.
    """
    explains: str = ""
    """The name of a check that this doubt leaves unknown.

    The verdict then omits that check's own reason, whose advice would mislead.
    """

    def make_reason(self, **facts: object) -> Reason:
        """Returns this doubt as found in one run. `facts` fill the placeholders of the template."""
        return Reason(self, self.template.format(remedy=self.remedy, **facts))


class Reason(NamedTuple):
    """A doubt that was found in a run."""

    doubt: Doubt
    text: str
