"""Sends a conversation to both servers and compares their responses."""

import json
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from difflib import unified_diff
from pathlib import Path
from tempfile import mkdtemp
from typing import Any

import httpx
import yaml

from tests.parity.compare import Difference, differences, is_a_name, normalised
from tests.parity.conversation import Conversation, Step, address, at_path, filled, holds
from tests.parity.kubectl import Output, Typed, plain, run

SETTLES_WITHIN_S = 60.0
POLL_S = 0.05
EVENT_WITHIN_S = 20.0


class _Yaml(yaml.SafeLoader):
    """Leaves times as they are written."""


_Yaml.add_constructor("tag:yaml.org,2002:timestamp", yaml.SafeLoader.construct_yaml_str)


@dataclass
class Answer:
    code: int
    type: str
    warnings: list[str]
    body: Any


Transcript = list[tuple[str, Answer]]
"""Steps with their normalised answers."""


@dataclass
class Side:
    """One server; `names` are what the conversation that runs has saved.

    `kubectl`: the options by which kubectl talks to it. `shared`: the server outlives the session, so that
    what was made has to go again.
    """

    name: str
    http: httpx.Client
    kubectl: tuple[str, ...]
    shared: bool = False
    names: dict[str, Any] = field(default_factory=dict)
    stands_for: dict[str, str] = field(default_factory=dict)

    def begin(self, namespace: str) -> None:
        """Makes a namespace and waits until pods may be created in it."""
        self.names = {"ns": namespace}
        self.stands_for = {namespace: "<ns>"}
        made = self.http.post("/api/v1/namespaces", json={"metadata": {"name": namespace}})
        assert made.status_code == 201, f"{self.name}: {made.text}"
        for first in ("serviceaccounts/default", "configmaps/kube-root-ca.crt"):
            self._await(Step("GET", first, until={"code": 200}), f"/api/v1/namespaces/{namespace}/{first}")

    def ask(self, step: Step, homes: Mapping[str, str]) -> Answer:
        path = filled(address(step.path, homes), self.names)
        answer = self._await(step, path) if step.until is not None else self._send(step, path)
        for name, where in step.save.items():
            value = at_path(answer.body, where)
            assert value is not None, f"{self.name}: {step}: no {where} in {answer.body}"
            self.names[name] = value
            if is_a_name(value):
                self.stands_for[value] = f"<{name}>"
        return answer

    def request(self, step: Step, path: str) -> httpx.Request:
        headers = {"Accept": step.accept or "application/json"}
        content = None
        if step.body is not None:
            body = filled(step.body, self.names)
            content = body.encode() if isinstance(body, str) else json.dumps(body).encode()
            headers["Content-Type"] = step.content_type or "application/json"
        return self.http.build_request(step.method, path, content=content, headers=headers)

    def _send(self, step: Step, path: str) -> Answer:
        return self.understood(self.http.send(self.request(step, path)))

    def _await(self, step: Step, path: str) -> Answer:
        assert step.until is not None
        deadline = time.monotonic() + SETTLES_WITHIN_S
        while True:
            answer = self._send(step, path)
            if holds(step.until, answer.code, answer.body):
                return answer
            waited = f"{self.name}: {step}: not {step.until} within {SETTLES_WITHIN_S} s: {answer.body}"
            assert time.monotonic() < deadline, waited
            time.sleep(POLL_S)

    def understood(self, response: httpx.Response, body: Any = None) -> Answer:
        media = response.headers.get("Content-Type", "").partition(";")[0]
        if body is None:
            try:
                body = yaml.load(response.text, _Yaml) if media == "application/yaml" else response.json()
            except ValueError:
                body = response.text
        return Answer(response.status_code, media, response.headers.get_list("Warning"), body)

    def plain(self, answer: Answer) -> Answer:
        """Returns the response without what may differ between servers."""
        warnings = [normalised(warning, self.stands_for) for warning in answer.warnings]
        return Answer(answer.code, answer.type, warnings, normalised(answer.body, self.stands_for))


@dataclass(frozen=True)
class Found:
    """A difference, with the step in whose answer it is."""

    step: str
    difference: Difference


class Player:
    """Plays conversations to both sides, each in a namespace of its own that both name alike."""

    def __init__(
        self,
        sides: Sequence[Side],
        run: str,
        homes: Mapping[str, str],
        namespaces: list[str],
        folder: Path,
    ) -> None:
        self._folder = folder
        self._sides = sides
        self._run = run
        self._homes = homes
        self._namespaces = namespaces

    def play(self, talk: Conversation) -> list[Transcript]:
        """Each side's answers to all steps."""
        with self._in_namespaces(f"{talk.category}-{talk.name}"):
            try:
                return [self._steps(side, talk, talk.steps) for side in self._sides]
            finally:
                for side in self._sides:
                    for path in talk.cleanup:
                        side.http.delete(filled(path, side.names))

    def type(self, name: str, commands: Sequence[Typed]) -> list[str]:
        """Runs the same kubectl commands on both sides, and returns what differs."""
        found = []
        with self._in_namespaces(name) as namespace, ThreadPoolExecutor(len(self._sides)) as hands:
            folders = [Path(mkdtemp(prefix="kubectl-", dir=self._folder)) for _ in self._sides]
            for command in commands:

                def typed(side: Side, folder: Path, command: Typed = command) -> Output:
                    return plain(run(side.kubectl, folder, command, namespace), side.stands_for)

                embedded, real = hands.map(typed, self._sides, folders)
                if embedded != real:
                    found += [
                        f"--- {command}",
                        *unified_diff(embedded.lines(), real.lines(), "embedded", "real"),
                    ]
        return found

    @contextmanager
    def _in_namespaces(self, title: str) -> Iterator[str]:
        """A namespace on each side, both of one name."""
        slug = "".join(char if char.isalnum() else "-" for char in title.lower())
        namespace = f"parity-{self._run}-{slug}"[:60].strip("-")
        self._namespaces.append(namespace)
        try:
            for side in self._sides:
                side.begin(namespace)
            yield namespace
        finally:
            for side in self._sides:
                if side.shared:
                    side.http.delete(f"/api/v1/namespaces/{namespace}")

    def _steps(self, side: Side, talk: Conversation, steps: Sequence[Step]) -> Transcript:
        transcript: Transcript = []
        for step in steps:
            if step.events is None:
                answer = side.plain(side.ask(step, self._homes))
                for path in talk.without:
                    remove(answer.body, path)
            else:
                request = side.request(step, filled(address(step.path, self._homes), side.names))
                request.extensions["timeout"] = httpx.Timeout(EVENT_WITHIN_S).as_dict()
                with closing(side.http.send(request, stream=True)) as response:
                    transcript += self._steps(side, talk, step.during)
                    answer = side.plain(_events(side, step, response))
            transcript.append((f"{talk.id}: {step}", answer))
        return transcript


def compare_transcripts(embedded: Transcript, real: Transcript) -> list[Found]:
    found: list[Found] = []
    for (step, ours), (_, theirs) in zip(embedded, real, strict=True):
        found += [Found(step, difference) for difference in compare(ours, theirs)]
    return found


def remove(body: Any, path: str) -> None:
    """Take the value at a dotted path out of an answer, where it has one."""
    *parents, last = path.split(".")
    inner = at_path(body, ".".join(parents))
    if isinstance(inner, dict):
        inner.pop(last, None)


def _events(side: Side, step: Step, response: httpx.Response) -> Answer:
    """The first events of a watch, or the answer where it is none; a watch that ends before has fewer."""
    if response.status_code != 200:
        response.read()
        return side.understood(response)
    events: list[Any] = []
    try:
        for line in response.iter_lines():
            events.append(json.loads(line))
            if len(events) == step.events:
                break
    except httpx.ReadTimeout:
        events.append(f"no further event within {EVENT_WITHIN_S} s")
    return side.understood(response, events)


def compare(embedded: Answer, real: Answer) -> list[Difference]:
    found = []
    for part in ("code", "type", "warnings", "body"):
        found += differences(getattr(embedded, part), getattr(real, part), part)
    return found
