"""The sandbox's systems and challenges, for the page's menu."""

from .challenges import load_challenges
from .documents import ChallengeEntry, SystemEntry
from .links import Start, link
from .systems import SYSTEMS


def build_contents() -> list[SystemEntry]:
    """Returns the sandbox's menu: an entry for each system and its challenges, with the links that start
    them.
    """
    entries: list[SystemEntry] = []
    for system in SYSTEMS.values():
        system_challenges = tuple(
            ChallengeEntry(
                name=challenge.name,
                title=challenge.title,
                short_title=challenge.short_title,
                link=link(Start(system=system.name, challenge=challenge.name)),
            )
            for challenge in load_challenges()
            if challenge.system == system.name
        )
        entries.append(
            SystemEntry(
                name=system.name,
                title=system.title,
                about=system.about,
                why_it_lacks=system.why_it_lacks,
                link=link(Start(system=system.name, settings=dict(system.first_settings))),
                challenges=system_challenges,
            )
        )
    return entries
