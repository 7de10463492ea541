"""The documents of `v1/lab/actions`: what can be done from the page."""

from typing import Literal

import msgspec

from faultlab.contract.web_ui.document import Document


class Action(Document, frozen=True):
    """Something that can be done from the page."""

    name: str
    title: str
    """The button's label."""
    on: Literal["lab", "scenario", "member", "edge", "key", "mitigator"]
    """The kind of target, which `Order` has to name. `key`: a member, and a key that it is asked for.
    `mitigator`: a ShardedStore, and a mode."""
    choices: tuple[str, ...] = ()
    """The names of the library's scenarios, if `on` is `scenario`."""
    about: dict[str, str] = msgspec.field(default_factory=dict)
    """A one-sentence description of each choice."""


class ActionList(Document, frozen=True):
    """`GET v1/lab/actions`."""

    actions: tuple[Action, ...]


class Order(Document, frozen=True, forbid_unknown_fields=True):
    """The body of `POST v1/lab/actions`."""

    action: str
    """The action's name."""
    scenario: str | None = None
    system: str | None = None
    """The system's id; used with `member`, or with `source` and `target`."""
    member: str | None = None
    source: str | None = None
    target: str | None = None
    """The member that stops receiving from `source`, for an action on an edge."""
    key: str | None = None
    value: str | None = None
    """The value to write."""
    seconds: int = 10
    """The fault's duration."""
    preview: bool = False
    """Whether to only return the manifests, and do nothing."""
    namespace: str | None = None
    """Where to run a scenario, or whose faults to heal. Without it `heal` covers all namespaces."""
    faults: tuple[str, ...] | None = None
    """Heal only the faults with these ids."""
    mode: str | None = None
    """The new `spec.mitigator.mode` of `system`."""


class Answer(Document, frozen=True):
    """The result for one key at one member."""

    value: str | None = None
    """None where there is no such key."""
    error: str = ""
    """Why there is no value, in the store's words or ours."""
    member: str | None = None
    """The member that answered, since stores forward requests."""
    term: int | None = None
    took_ms: float = 0.0


class Done(Document, frozen=True):
    """The reply to `POST v1/lab/actions`."""

    yaml: str
    """The equivalent for `kubectl`: manifests to apply."""
    ids: tuple[str, ...] = ()
    """The `Fault.id` of each fault created or ended, or a run's uid."""
    command: str = ""
    """The equivalent terminal commands, one a line, if there is no manifest."""
    answer: Answer | None = None
    """The result of an action on a key."""
