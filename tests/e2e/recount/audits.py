"""An audit's message and location are the user's own, so they are quoted from the history, not recounted."""

import re

from .files import Run


def without_quotations(run: Run, sentence: str) -> str:
    """Removes what the history has word for word. A number that the lab has changed is left over."""
    for report in (line["value"] for line in run.history if line["f"] == "users"):
        for audit in report.get("audits", ()):
            sentence = re.sub(rf"{re.escape(audit['file'])}:{audit['line']}\b", "", sentence)
            if audit["outcome"] in ("failed", "swallowed", "abandoned", "alwaysTrue", "undecided"):
                sentence = sentence.replace(audit["message"].removesuffix("."), "")
    for line in run.history:
        if line["f"] == "failed-assertion":
            sentence = sentence.replace(line["value"]["message"].removesuffix("."), "")
    return sentence
