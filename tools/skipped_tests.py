"""Says which tests were skipped, and why: `skipped_tests.py REPORT...`, with pytest's JUnit reports."""

import ast
import sys
from collections import Counter, defaultdict
from pathlib import Path
from xml.etree import ElementTree

MAX_FOLDERS_SHOWN = 4


def read_skips(reports: list[Path]) -> dict[str, Counter[str]]:
    """Returns, for each reason, how many tests of each folder were skipped."""
    skips: dict[str, Counter[str]] = defaultdict(Counter)
    for report in reports:
        for case in ElementTree.parse(report).iter("testcase"):
            skipped = case.find("skipped")
            if skipped is None or skipped.get("type") == "pytest.xfail":
                continue
            reason = skipped.get("message", "")
            module = case.get("classname") or case.get("name", "")
            if not case.get("classname"):
                # A whole file was skipped, and pytest wrote its (path, line, reason) as the element's text.
                reason = ast.literal_eval(skipped.text or "")[2].removeprefix("Skipped: ")
            folder = "/".join(module.partition(".test_")[0].split(".")[:3])
            skips[reason][folder] += 1
    return skips


def format_skips(skips: dict[str, Counter[str]]) -> str:
    if not skips:
        return "No test was skipped."
    total = sum(folders.total() for folders in skips.values())
    lines = [f"Skipped on this machine: {total} tests or files of tests."]
    for reason, folders in sorted(skips.items(), key=lambda skip: skip[1].total()):
        names = [folder for folder, _ in folders.most_common(MAX_FOLDERS_SHOWN)]
        if len(folders) > MAX_FOLDERS_SHOWN:
            names.append(f"{len(folders) - MAX_FOLDERS_SHOWN} more")
        lines.append(f"{folders.total():6}  {reason}")
        lines.append(f"        in {', '.join(names)}")
    return "\n".join(lines)


if __name__ == "__main__":
    print(format_skips(read_skips([Path(argument) for argument in sys.argv[1:]])))
