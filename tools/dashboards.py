"""Asks a Prometheus everything that the chart's dashboards ask, and prints what each panel would show.

    python tools/dashboards.py http://127.0.0.1:9090 --minutes 5 raft locks

Use it to check a changed dashboard or metric without Grafana. Exits with 1 if a panel stays empty.
"""

import argparse
import json
import re
import sys
import time
import urllib.parse
import urllib.request
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, Final

FOLDER: Final = Path(__file__).parents[1] / "charts" / "faultlab" / "files" / "dashboards"
STEP_S: Final = 5
RATE_INTERVAL: Final = "20s"
"""Grafana's rate interval for the chart's scrape interval of 5 s: four scrapes."""


class Prometheus:
    """A client of Prometheus' HTTP API, whose queries cover the last `minutes` minutes."""

    def __init__(self, url: str, minutes: float) -> None:
        self._url = url.rstrip("/")
        self._range_s = int(minutes * 60)
        self._end_s = time.time()

    def series(self, query: str) -> list[dict[str, Any]]:
        """Returns the query's series, with their labels and values. Raises HTTPError for an invalid query."""
        query = query.replace("$__rate_interval", RATE_INTERVAL).replace("$__range", f"{self._range_s}s")
        window = {"start": self._end_s - self._range_s, "end": self._end_s, "step": STEP_S}
        found: list[dict[str, Any]] = self._get("query_range", {"query": query, **window})["result"]
        return found

    def values(self, definition: str) -> list[str]:
        """Returns the possible values of a variable `label_values(SERIES, LABEL)`."""
        match = re.fullmatch(r"label_values\((.*), (\w+)\)", definition)
        assert match is not None, definition
        return sorted({series["metric"][match[2]] for series in self.series(match[1])})

    def _get(self, what: str, parameters: Mapping[str, object]) -> Any:
        url = f"{self._url}/api/v1/{what}?{urllib.parse.urlencode(parameters)}"
        with urllib.request.urlopen(url, timeout=30) as answer:
            return json.load(answer)["data"]


def list_choices(dashboard: Mapping[str, Any], prometheus: Prometheus) -> list[dict[str, str]]:
    """Returns every combination of values that a reader can choose for the dashboard's variables."""
    chosen: list[dict[str, str]] = [{}]
    for variable in dashboard["templating"]["list"]:
        if variable["type"] == "query":
            extended: list[dict[str, str]] = []
            for before in chosen:
                values = prometheus.values(fill_variables(variable["definition"], before))
                extended += [{**before, variable["name"]: value} for value in values]
            chosen = extended
    return chosen


def fill_variables(query: str, chosen: Mapping[str, str]) -> str:
    """Returns the query with the chosen values in place of its variables."""
    return re.sub(r"\$(\w+)", lambda match: chosen.get(match[1], match[0]), query)


def lines(dashboard: Mapping[str, Any], prometheus: Prometheus, chosen: Mapping[str, str]) -> Iterator[str]:
    """Yields a line for each series of a panel or an annotation, or one that ends in `nothing` if it has
    none.
    """
    for panel in dashboard["panels"]:
        unit = panel["fieldConfig"]["defaults"].get("unit", "")
        for target in panel["targets"]:
            yield from _describe_query(
                panel["title"],
                unit,
                target["legendFormat"],
                prometheus,
                fill_variables(target["expr"], chosen),
            )
    for note in dashboard["annotations"]["list"]:
        yield from _describe_query(
            f"({note['name']})", "", note["titleFormat"], prometheus, fill_variables(note["expr"], chosen)
        )


def _describe_query(title: str, unit: str, legend: str, prometheus: Prometheus, query: str) -> Iterator[str]:
    found = prometheus.series(query)
    for series in found:
        numbers = [float(value) for _, value in series["values"] if value != "NaN"]
        name = re.sub(r"\{\{(\w+)\}\}", lambda match, of=series["metric"]: of.get(match[1], "?"), legend)
        if numbers:
            span = f"{min(numbers):10.4g} to {max(numbers):10.4g}, last {numbers[-1]:10.4g}"
            yield f"  {title:24} {name:32} {span} {unit}"
        else:
            yield f"  {title:24} {name:32} not a number"
    if not found:
        yield f"  {title:24} nothing"


def main() -> int:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("url", help="Prometheus' address")
    parser.add_argument(
        "dashboard",
        nargs="*",
        help=f"all without one: {', '.join(sorted(p.stem for p in FOLDER.glob('*.json')))}",
    )
    parser.add_argument("--minutes", type=float, default=15, help="how far back to look (default: 15)")
    options = parser.parse_intermixed_args()
    prometheus = Prometheus(options.url, options.minutes)
    empty = False
    for name in options.dashboard or sorted(path.stem for path in FOLDER.glob("*.json")):
        dashboard = json.loads((FOLDER / f"{name}.json").read_text(encoding="utf-8"))
        for chosen in list_choices(dashboard, prometheus):
            print(f"{dashboard['title']}, {', '.join(f'{key} {value}' for key, value in chosen.items())}")
            for line in lines(dashboard, prometheus, chosen):
                print(line)
                empty |= line.endswith("nothing") and "(" not in line
    return int(empty)


if __name__ == "__main__":
    sys.exit(main())
