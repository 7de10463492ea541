"""What members sign, send and keep."""

from typing import Annotated, Final, Literal

import msgspec

from faultlab.runtime.hosted.protocol import Message

Kind = Literal["PRE-PREPARE", "PREPARE", "COMMIT", "VIEW-CHANGE"]
LieKind = Literal["equivocate", "silent", "wrongValue", "amnesia"]
NEVER: Final = -1
"""`prepared_in` of a member that was never prepared. It is lower than any view."""


class Signed(msgspec.Struct, frozen=True, array_like=True):
    """A member's statement. Anybody can pass it on, and nobody can forge it."""

    kind: Kind
    view: int
    value: bytes
    member: str
    prepared_in: int = NEVER
    """The last view in which the member was prepared, with `value`. Only a VIEW-CHANGE has one."""
    proof: tuple[Signed, ...] = ()
    """The quorum that justifies it: PREPAREs for a VIEW-CHANGE, VIEW-CHANGEs for a later PRE-PREPARE."""
    signature: bytes = b""

    @property
    def content(self) -> bytes:
        """What the signature covers. The statements of the proof have their own."""
        return msgspec.msgpack.encode((self.kind, self.view, self.value, self.prepared_in))

    @property
    def claim(self) -> str:
        """The statement for display, without its signer."""
        return f"{self.kind}(view {self.view}, {self._about})"

    def __str__(self) -> str:
        return f"{self.kind}(view {self.view}, {self._about}, by {self.member})"

    @property
    def _about(self) -> str:
        """The statement's value as text. For a VIEW-CHANGE, the prepared value and its view, if any."""
        if self.kind != "VIEW-CHANGE":
            return quote_value(self.value)
        if self.prepared_in == NEVER:
            return "never prepared"
        return f"{quote_value(self.value)} of view {self.prepared_in}"


Certificate = tuple[Signed, ...]
"""Equal statements of a quorum."""


class Says(Message):
    """A new statement of the sender."""

    statement: Signed


class Repeats(Message):
    """The statements that the sender has. They replace lost messages, and expose a liar's contradictions."""

    request: bytes | None
    statements: tuple[Signed, ...]


class Begin(Message):
    """Ends `Settings.wait_for_lie`; no part of the protocol."""


class DurableState(msgspec.Struct, frozen=True):
    """A member's durable state."""

    view: int = 0
    sent: tuple[Signed, ...] = msgspec.field(default=(), name="said")  # Its name on disk.
    """The member's own statements in this view.

    If it forgot them in a crash, it could contradict them like a liar.
    """
    prepared: Certificate = ()
    """The PREPAREs of the last view in which it was prepared."""
    committed: Certificate = ()
    """The COMMITs that decided the value."""


class Settings(msgspec.Struct, frozen=True, rename="camel"):
    """The protocol's settings, which are the same for all members."""

    quorum: Annotated[int, msgspec.Meta(ge=0)] = 0
    """The size of a quorum; 0 means the safe size."""
    view_ticks: Annotated[int, msgspec.Meta(ge=2)] = 100
    """How long the first view may take."""
    wait_for_lie: bool = False
    """Proposals are refused until a member lies, so that a fault can come before the only decision."""
    liars: Annotated[int, msgspec.Meta(ge=0)] = 0
    """How many members tell `lie` all the time. This is for the simulator, which has no agents."""
    first_liar: Annotated[int, msgspec.Meta(ge=0)] = 0
    lie: LieKind = "equivocate"

    def select_liars(self, members: tuple[str, ...]) -> tuple[str, ...]:
        """Returns the members that lie all the time."""
        return members[self.first_liar : self.first_liar + self.liars]


def quote_value(value: bytes) -> str:
    """Returns the first 64 bytes of a value as quoted text, for a message to a reader."""
    return repr(value[:64].decode(errors="replace"))
