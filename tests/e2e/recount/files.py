"""A run's `history.ndjson` and `events.ndjson`, read without any of the lab's code."""

import json
from collections.abc import Iterable
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

Json = dict[str, Any]
MAX_LISTED_LINKS = 512


@dataclass(eq=False)
class Call:
    """An invocation and its completion, as the history has them."""

    invoke: Json
    completion: Json | None = None

    @property
    def start(self) -> int:
        """The earliest time at which the call can have been invoked."""
        return int(self.invoke["time"] - self.invoke.get("uncertaintyNs", 0))

    @property
    def end(self) -> int:
        """When the client had an answer or gave up; `start` if the history ends before that."""
        return self.completion["time"] if self.completion else self.start

    @property
    def latest_end(self) -> int:
        """`end`, allowing for the uncertainty of its clock."""
        return self.end + int((self.completion or {}).get("uncertaintyNs", 0))

    @property
    def outcome(self) -> str:
        return self.completion["type"] if self.completion else "info"

    @property
    def is_write(self) -> bool:
        return self.invoke["f"] not in ("read", "get", "poll", "dequeue")

    @property
    def member(self) -> str | None:
        """The member to which the call was last sent."""
        return (self.completion or {}).get("member") or self.invoke.get("member")


class Run:
    """The two files. All times are nanoseconds on the history's clock."""

    def __init__(self, directory: Path, blamed: Iterable[str] = ()) -> None:
        self.directory = directory
        self.blamed = frozenset(blamed)
        """The names of the faults that the verdict blames: a claim, which `blame.py` checks."""
        self.history = _lines(directory / "history.ndjson")
        events = [event for event in _lines(directory / "events.ndjson") if "timeNs" in event]
        done = [e["timeNs"] for e in events if (e["type"], e.get("subject")) == ("PhaseChanged", "Done")]
        self.events = sorted(
            (event for event in events if not done or event["timeNs"] <= done[0]), key=lambda e: e["timeNs"]
        )

    def of_type(self, *types: str) -> list[Json]:
        return [event for event in self.events if event["type"] in types]

    @cached_property
    def record(self) -> Json:
        """`run.json`, for what the events leave out."""
        record: Json = json.loads((self.directory / "run.json").read_text())
        return record

    @cached_property
    def calls(self) -> list[Call]:
        """The clients' calls, in the order of their invocations."""
        calls, waiting = [], {}
        for line in self.history:
            if line["process"] == "nemesis":
                continue
            if line["type"] == "invoke":
                waiting[line["process"]] = Call(line)
                calls.append(waiting[line["process"]])
            elif line["process"] in waiting:
                waiting.pop(line["process"]).completion = line
        return sorted(calls, key=lambda call: call.start)

    @cached_property
    def end(self) -> int:
        return max(call.end for call in self.calls)

    @cached_property
    def faults(self) -> list[Fault]:
        healed = {event["subject"]: event["timeNs"] for event in self.of_type("Healed")}
        return [
            Fault(event["timeNs"], healed.get(event["subject"], self.end), self._with_cut(event))
            for event in self.of_type("Injected")
        ]

    @cached_property
    def rollouts(self) -> list[Rollout]:
        """The changes to the scenario's own workloads, in the order of their start."""
        completed = {event["subject"]: event["timeNs"] for event in self.of_type("RolloutCompleted")}
        return [
            Rollout(event["timeNs"], completed.get(event["subject"]), event["message"])
            for event in self.of_type("RolloutStarted")
            if event["source"] == "scenario"
        ]

    def _with_cut(self, injected: Json) -> Json:
        """Returns the `Injected` event with the links of a large cut, which only `run.json` lists."""
        if "detail" in injected or not (self.directory / "run.json").exists():
            return injected
        links: list[str] = []
        for fault in self.record["faults"]:
            if fault["name"] == injected["subject"]:
                links += [f"{edge['source']}→{edge['target']}" for edge in fault.get("cutEdges", ())]
        return injected | {"detail": ", ".join(links)} if len(links) > MAX_LISTED_LINKS else injected


@dataclass
class Fault:
    start: int
    end: int
    event: Json
    """The fault's `Injected` event."""


@dataclass
class Rollout:
    start: int
    end: int | None
    """None if it never completed."""
    clause: str
    """What was changed."""


def _lines(path: Path) -> list[Json]:
    return [json.loads(line) for line in path.read_text().splitlines() if line.strip()]
