"""Panels that show what each site of a multi-leader store has, and which writes are still on their way."""

from collections.abc import Iterable, Sequence
from itertools import chain

from faultlab.sim.hosted.simulation import HostedSimulation
from faultlab.systems.multileader.datatypes import Item
from faultlab.systems.multileader.messages import Write
from faultlab.systems.multileader.protocol import Site
from faultlab_course.mechanism import Cell, Panel, Row, Table, make_row

from .values import format_time_of_day, format_values


def build_multileader_panels(simulation: HostedSimulation, keys: Sequence[str]) -> tuple[Panel, ...]:
    """Returns each site's copy of these keys, and the writes that it has sent or holds back."""
    sites: dict[str, Site] = simulation.protocols
    copy_rows: list[Row] = []
    for name, site in sites.items():
        cells = [_build_copy_cell(site, key) for key in keys]
        copy_rows.append(make_row(name, *cells))
    copies = Table(title="Copies", columns=("site", *keys), rows=tuple(copy_rows))
    running = [process.machine.name for process in simulation.list_processes()]
    under_way = Table(
        title="Writes on their way",
        columns=("site", "sent, not yet confirmed", "received, but held back"),
        rows=tuple(
            make_row(name, _build_unconfirmed_cell(sites[name]), _build_held_back_cell(sites[name]))
            for name in running
        ),
    )
    return copies, under_way


def format_value_at(site: Site, key: str) -> str:
    """Formats the value that a client would read at this site, or all siblings under `keepBoth`."""
    item = _get_item(site, key)
    if site.settings.conflicts == "keepBoth":
        return format_values([version.value for version in item.register("value").versions])
    value, _ = item.read("GET", [])
    return format_values([value if isinstance(value, bytes) else None])


def _get_item(site: Site, key: str) -> Item:
    """Returns what a site stores for a key, or an empty item if it has nothing."""
    return site.items.get(key.encode()) or Item(site.settings)


def _build_copy_cell(site: Site, key: str) -> Cell:
    """Returns a cell with a site's value of a key, and the versions or per-site counts behind the value."""
    item = _get_item(site, key)
    text = format_value_at(site, key)
    if counts := item.registers.get("counter"):
        shares = [
            f"{format_values([count.versions[-1].value])} from {name.decode()}"
            for name, count in counts.items()
        ]
        return Cell(text=text, detail=" + ".join(sorted(shares)))
    stamps = [
        f"{format_values([version.value])} from {version.site} at {format_time_of_day(version.timestamp)}"
        for version in reversed(item.register("value").versions)
    ]
    if len(stamps) < 2:
        return Cell(text=text, detail="".join(stamps).removeprefix(f"{text} "))
    separator = ", concurrent with " if site.settings.conflicts == "keepBoth" else " wins over "
    return Cell(text=text, detail=separator.join(stamps), tone="warn")


def _format_writes(writes: Iterable[Write]) -> str:
    """Returns the writes as a list of `key = value`, without duplicates."""
    return ", ".join(
        dict.fromkeys(f"{write.key.decode()} = {format_values([write.version.value])}" for write in writes)
    )


def _build_unconfirmed_cell(site: Site) -> Cell:
    """Returns a cell with a site's outgoing writes, and the peers that have yet to confirm them."""
    peers = dict.fromkeys(peer for (peer, _), queue in site.outgoing.items() if queue)
    if not peers:
        return Cell(text="-")
    writes = chain.from_iterable(site.outgoing.values())
    return Cell(text=_format_writes(writes), detail=f"waits for {', '.join(peers)} to confirm")


def _build_held_back_cell(site: Site) -> Cell:
    """Returns a cell with the writes that a site holds back, and the sites whose writes they wait for."""
    writes = list(chain.from_iterable(site.held.values()))
    if not writes:
        return Cell(text="-")
    applied = site.durable.applied
    awaited: set[str] = set()
    for write in writes:
        awaited.update(origin for origin, stamp in write.after.items() if stamp > applied.get(origin, 0))
    return Cell(
        text=_format_writes(writes),
        detail=f"waits for a write from {', '.join(sorted(awaited))}",
        tone="warn",
    )
