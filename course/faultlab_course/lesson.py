"""The format of a lesson's TOML file, with its limits. See docs/contributing/add-a-lesson.md."""

import string
from collections.abc import Mapping
from typing import Annotated, Any, Final

import msgspec
from msgspec import Meta

from faultlab_course.errors import CourseError
from faultlab_course.run import Member, Value, format_setting_value
from faultlab_course.sandbox import Start

MAX_FILE_BYTES: Final = 32_000

Line = Annotated[str, Meta(min_length=1, max_length=200)]
Text = Annotated[str, Meta(min_length=1, max_length=2000)]
Condition = Annotated[str, Meta(min_length=1)]


class _Table(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    pass


class Conditional(_Table, frozen=True, kw_only=True):
    """A paragraph that is shown only if its condition is true."""

    when: Condition
    text: Text


Passage = Text | Conditional
Passages = Annotated[tuple[Passage, ...], Meta(min_length=1, max_length=12)]


class Picture(_Table, frozen=True, kw_only=True):
    """The diagram of the situation, drawn before there is any run."""

    members: Annotated[tuple[Member, ...], Meta(min_length=1, max_length=12)]
    cut: tuple[tuple[str, str], ...] = ()


class Live(_Table, frozen=True, kw_only=True):
    """The same experiment on real processes: `faultlab run SCENARIO --set ...`."""

    scenario: Line
    set: tuple[Text, ...] = ()
    differs: str = ""
    """How that run differs from the situation, besides its many clients. Its first step says so."""


class LiveChange(_Table, frozen=True, kw_only=True):
    """How a choice changes the live run.

    Its `set` is added to the lesson's. If it names another `scenario`, its `set` replaces the lesson's.
    """

    scenario: str = ""
    set: tuple[Text, ...] = ()


class Choice(_Table, frozen=True, kw_only=True):
    """A value of a setting, and what it changes."""

    value: Value
    label: Annotated[str, Meta(min_length=1, max_length=40)]
    """The text that replaces the setting's placeholder, and heads a column of the comparison."""
    simulated: dict[str, Any] = {}
    """Merged into the lesson's `simulated`, table by table. A list replaces a list."""
    live: LiveChange = LiveChange()
    picture: Picture | None = None
    """Replaces the lesson's diagram, if this value changes who takes part."""


class Setting(_Table, frozen=True, kw_only=True):
    """Something that a student may change. Its value replaces `$name` in `simulated` and in `live.set`."""

    name: Annotated[str, Meta(pattern="^[a-z][a-z0-9_]{0,31}$")]
    title: Line
    values: Annotated[tuple[Choice, ...], Meta(min_length=2, max_length=6)]
    """The first is the default."""

    def get_choice(self, value: Value) -> Choice:
        """Returns the choice with this value, which may be spelled as on a command line.

        Raises CourseError.
        """
        for choice in self.values:
            if format_setting_value(choice.value) == format_setting_value(value):
                return choice
        offered = ", ".join(format_setting_value(choice.value) for choice in self.values)
        raise CourseError(f"{self.name} cannot be {format_setting_value(value)!r}; choose one of: {offered}")


class Answer(_Table, frozen=True, kw_only=True):
    """An answer, which is right if its condition is true."""

    text: Line
    when: Condition


class Expectation(Answer, frozen=True, kw_only=True):
    """An answer to the prediction."""

    expected: Line
    """`You expected ...`: it opens the explanation."""
    if_wrong: Passages
    """Why somebody would think so, and why this run went otherwise."""
    if_right: Annotated[tuple[Passage, ...], Meta(max_length=12)] = ()


class Prediction(_Table, frozen=True, kw_only=True):
    """Step 2. There is no run yet, so the question and the answers' `text` know only settings."""

    question: Text
    answers: Annotated[tuple[Expectation, ...], Meta(min_length=3, max_length=4)]


class Observation(_Table, frozen=True, kw_only=True):
    """Step 4: something that the steps of the run have shown."""

    question: Text = "What happened?"
    answers: Annotated[tuple[Answer, ...], Meta(min_length=2, max_length=4)]
    look: Text
    """Where to look in the run, for a student who saw something else."""


class Explanation(_Table, frozen=True, kw_only=True):
    """Step 5: the explanation of the run's result."""

    result: Passages
    """What happened instead, or as expected: it continues the paragraph `You expected ...`."""
    why: Passages


class Comparison(_Table, frozen=True, kw_only=True):
    """Step 6: two runs that differ in the first setting.

    Its texts say `first.NAME` and `second.NAME`. The first run is that of the value which is listed earlier.
    """

    invitation: Text
    """What to change, and what to ask oneself. It is shown before the other run, and knows only settings."""
    facts: Annotated[tuple[str, ...], Meta(min_length=1, max_length=6)]
    texts: Passages


class Interview(_Table, frozen=True, kw_only=True):
    """Step 7: how to explain the lesson's idea in an interview."""

    say: tuple[Text, Text, Text]
    too_simple: Text


class Reading(_Table, frozen=True, kw_only=True):
    """One section of a paper, a book or a manual."""

    author: Line
    title: Line
    section: Line
    """The text that follows the title in a citation: `section 5.2, “Leader election”`."""
    url: Annotated[str, Meta(max_length=500)] = ""
    """Only https."""


class Ending(_Table, frozen=True, kw_only=True):
    """Where to go after the lesson. Each field is optional."""

    task: Annotated[str, Meta(max_length=800)] = ""
    """A short exercise to do on paper or with the lesson's settings. Plain text, without placeholders."""
    answer: Annotated[str, Meta(max_length=1200)] = ""
    """The task's answer, which is shown when the student asks for it."""
    exercise: str = ""
    """A name that `faultlab exercise` lists."""
    sandbox: Start | None = None
    sandbox_task: Annotated[str, Meta(max_length=800)] = ""
    """What to try there. For a challenge it is by default the challenge's title."""
    scenario: str = ""
    """A name that `faultlab scenarios` lists."""
    reading: Reading | None = None


class Lesson(_Table, frozen=True, kw_only=True):
    """One file of `lessons/`."""

    name: str = ""
    """The name of the lesson's file. The file itself does not repeat it."""
    title: Annotated[str, Meta(min_length=1, max_length=60)]
    chapter: str
    order: int
    """The lesson's position within its chapter."""
    covers: Annotated[tuple[str, ...], Meta(min_length=1, max_length=12)]
    """Headings of `outline.toml`."""
    terms: Annotated[tuple[Line, ...], Meta(max_length=12)] = ()
    """Other names for what it teaches, which a search should find although its texts do not use them."""
    minutes: Annotated[int, Meta(ge=5, le=10)] = 6
    situation: Passages
    """The opening paragraphs. They can refer only to settings."""
    picture: Picture
    seed: Annotated[int, Meta(ge=0)] = 1
    simulated: dict[str, Any] | None = None
    """The experiment, which `faultlab_course.experiments` decodes. A lesson without one has recordings."""
    live: Live | None = None
    not_live: str = ""
    """Why only the simulator can do this, if there is no `live`."""
    settings: Annotated[tuple[Setting, ...], Meta(min_length=1, max_length=4)]
    """The first setting is the one that step 6 changes."""
    prediction: Prediction
    observation: Observation
    explanation: Explanation
    comparison: Comparison
    interview: Interview
    ending: Ending = Ending()

    def resolve(self, given: Mapping[str, Value] | None = None) -> dict[str, Value]:
        """Returns a value for each setting: the given one, or else the default. Raises CourseError."""
        return {name: choice.value for name, choice in self.resolve_choices(given).items()}

    def resolve_choices(self, given: Mapping[str, Value] | None = None) -> dict[str, Choice]:
        """Returns the choice for each setting: the given one, or else the default.

        Raises CourseError for a setting or a value that the lesson does not offer.
        """
        given = given or {}
        names = [setting.name for setting in self.settings]
        for name in given:
            if name not in names:
                raise CourseError(f"{self.name} has no setting {name!r}; it has: {', '.join(names)}")
        return {
            setting.name: setting.get_choice(given.get(setting.name, setting.values[0].value))
            for setting in self.settings
        }

    def get_comparison_settings(self, given: Mapping[str, Value] | None = None) -> dict[str, Value]:
        """Returns the settings of step 6's run, in which the first setting is changed.

        That setting gets its second value if it had the default, and otherwise the default.
        """
        settings = self.resolve(given)
        changed = self.settings[0]
        is_default = settings[changed.name] == changed.values[0].value
        return settings | {changed.name: changed.values[1 if is_default else 0].value}

    def build_experiment(self, given: Mapping[str, Value] | None = None) -> dict[str, Any]:
        """Returns the `simulated` table with these settings merged in and each `$name` replaced.

        Raises CourseError if the lesson cannot be simulated, or does not offer a setting.
        """
        if self.simulated is None:
            raise CourseError(f"{self.name} is about real servers, which the simulator does not have")
        table = self.simulated
        for choice in self.resolve_choices(given).values():
            table = _merge_tables(table, choice.simulated)
        return dict(_substitute(table, {f"${name}": value for name, value in self.resolve(given).items()}))

    def build_live_run(self, given: Mapping[str, Value] | None = None) -> Live:
        """Returns the scenario and changes for a run on real processes, with these settings applied.

        Raises CourseError if the lesson runs only in the simulator, or does not offer a setting.
        """
        if self.live is None:
            raise CourseError(f"{self.name} runs only in the simulator. {self.not_live}")
        name = self.live.scenario
        changes = self.live.set
        for choice in self.resolve_choices(given).values():
            if choice.live.scenario:
                name = choice.live.scenario
                changes = ()
            changes += choice.live.set
        values = {setting: format_setting_value(value) for setting, value in self.resolve(given).items()}
        return Live(
            scenario=name, set=tuple(string.Template(change).safe_substitute(values) for change in changes)
        )


def _merge_tables(table: Mapping[str, Any], changes: Mapping[str, Any]) -> dict[str, Any]:
    """Returns a copy of a TOML table with the changes applied, merging nested tables recursively."""
    merged = dict(table)
    for key, value in changes.items():
        both_are_tables = isinstance(value, dict) and isinstance(table.get(key), dict)
        merged[key] = _merge_tables(table[key], value) if both_are_tables else value
    return merged


def _substitute(data: Any, values: Mapping[str, Value]) -> Any:
    """Copies nested tables and lists, and replaces each string that is a key of `values`."""
    if isinstance(data, dict):
        return {key: _substitute(value, values) for key, value in data.items()}
    if isinstance(data, list):
        return [_substitute(element, values) for element in data]
    return values.get(data, data) if isinstance(data, str) else data
