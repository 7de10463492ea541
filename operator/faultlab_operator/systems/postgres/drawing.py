"""How the web UI draws replicated PostgreSQL."""

from typing import Final

from faultlab.contract.web_ui.drawing import Drawing, Key

DRAWING: Final = Drawing(
    picture="postgres",
    legend=(
        Key("request", "dot", "good"),
        Key("replication", "dot", "main"),
        Key("refused or lost", "ring", "bad"),
        Key("A crown: the server takes writes."),
    ),
    help=(
        "Each circle is a PostgreSQL server. One of them (the crown) takes the writes, and the replicas "
        "replay its log. Below each is the number of write transactions in its log.",
        "Whether a write waits for a replica, and whether a replica takes over from a silent leader, "
        "depends on the store's settings. By default neither happens.",
        "Nothing gets through where a line is red. Two crowns are a split brain: both servers take writes, "
        "and the bars show how many each has that the other lacks.",
    ),
)
