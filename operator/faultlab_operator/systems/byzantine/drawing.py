"""How the web UI draws a Byzantine group. The diagram is in `web/src/systems/byzantine.ts`."""

from typing import Final

from faultlab.contract.web_ui.drawing import Drawing, Key, Titles

DRAWING: Final = Drawing(
    picture="byzantine",
    titles=Titles(led="{leader} is the primary of view {term}", unled="No primary"),
    legend=(Key("In the circle: the view. The crown: its primary, which proposes the value."),),
    help=(
        "Each circle is a member. Together they decide one value, once, although some of them may lie. The "
        "primary (the crown) proposes the value, and all members sign their votes.",
        "A member decides when a quorum has voted for the same value. In a group of four that is three, so "
        "any two quorums share two members: with one liar, at least one is honest and never votes for two "
        "values.",
        "If a decision takes too long, the members move to the next view, which has another primary. With "
        "too many liars, or too small a quorum, honest members can decide different values: a fork.",
    ),
)
