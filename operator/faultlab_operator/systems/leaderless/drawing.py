"""How the web UI draws a QuorumStore."""

from typing import Final

from faultlab.contract.web_ui.drawing import Drawing, Key

DRAWING: Final = Drawing(
    picture="leaderless",
    legend=(
        Key("W: in the write's quorum", "box", "main"),
        Key("R: in the read's", "box", "good"),
        Key("in both", "box", "info"),
        Key("hints that wait for their owner", "dashed", "warn"),
        Key("In the circle: the keys that a member stores."),
    ),
    help=(
        "Each circle is a member. N of them own a copy of each key, and there is no leader: any member takes "
        "a request, sends it to all N, and answers once W have stored a write or R have answered a read.",
        "The tables follow one key: which copies its last write and its last read reached, and what each "
        "holds now. With last-writer-wins a version has a timestamp, and the latest stays. With vector "
        "clocks it has a dot such as n2:7, the seventh version that member 2 made; a copy's clock covers "
        "all that it has seen, and concurrent versions stay side by side.",
        "Nothing gets through where a line is red. A member keeps the writes that an owner has missed as "
        "hints, and hands them over when that one is back.",
    ),
)
