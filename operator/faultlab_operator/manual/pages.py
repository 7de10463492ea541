"""Reads the manual's Markdown pages, and finds the anchors in them.

A wheel carries the manual in `faultlab_cli/manual`; in a checkout it is read from `docs`. The site's
build uses this module without the lab's dependencies, so it imports only the standard library.
"""

import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path, PurePosixPath
from typing import Final

IMPORT_ROOT: Final = Path(__file__).parents[2]
"""The folder that holds this package: `site-packages`, or a checkout's `operator`."""
WHEEL_FOLDER: Final = "faultlab_cli/manual"
INDEX: Final = "README.md"
"""The index page of a folder."""
MOVED_PAGES: Final = {
    "add-a-fault": "contributing/add-a-fault",
    "add-a-system": "contributing/add-a-system",
    "add-a-workload": "contributing/add-a-workload",
    "check-isolation": "histories#check-the-isolation-level-of-a-history",
    "compatibility": "upgrading",
    "convert": "chaos-mesh#converting-from-chaos-mesh",
    "decisions/0001-the-world-is-held": "decisions/embedded#lifetime",
    "decisions/0002-load-is-a-bare-pod": "load",
    "decisions/0003-term-in-replies": "reference/raft-commands",
    "decisions/0004-what-a-verdict-rests-on": "contributing/judge",
    "decisions/0005-what-forget-vote-forgets": "systems/raft-simulation",
    "decisions/0006-how-an-agent-ends": "decisions/faults#when-an-agent-terminates",
    "decisions/0007-one-operator-leads": "decisions/operator#leader-election",
    "decisions/0008-what-an-uninstall-leaves": "decisions/operator#what-an-uninstall-leaves",
    "decisions/0009-one-suite-two-worlds": "decisions/embedded#one-test-suite-for-both-worlds",
    "decisions/0010-a-cut-is-whole-or-not-there": "faults#guarantees",
    "decisions/0011-a-member-is-not-its-name": "decisions/raft#member-ids",
    "decisions/0012-the-simulator-hosts-the-real-node": "decisions/raft#the-simulator-hosts-the-real-node",
    "decisions/0013-membership-is-a-wanted-state": "decisions/raft#membership-changes",
    "decisions/0014-the-load-retries-within-sessions": "decisions/load#retries",
    "decisions/0015-a-lease-is-what-voters-promised": "decisions/raft#leader-leases",
    "decisions/0016-one-write-at-a-time-is-not-tuned-further": "decisions/raft#write-latency",
    "decisions/0017-new-commands-wait-for-the-last-member": "decisions/raft#new-commands",
    "decisions/0018-keys-go-by-entries-not-by-clocks": "decisions/raft#expiry-of-keys",
    "decisions/0019-one-generator-draws-for-all-workloads": "contributing/add-a-workload",
    "decisions/0020-what-a-scenario-lends": "decisions/permissions#what-a-scenario-may-create",
    "decisions/0021-one-kubernetes-client": "decisions/operator#the-kubernetes-client",
    "decisions/0022-a-clock-is-shifted-in-the-vdso": "decisions/faults#clock-faults",
    "decisions/0023-places-pass-between-groups": "decisions/other-systems#moving-key-ranges",
    "decisions/0024-one-log-for-many-groups": "decisions/other-systems#one-log-for-many-groups",
    "decisions/0025-faults-across-namespaces": "decisions/permissions#admission-policies",
    "decisions/0026-the-raft-lock-has-a-queue": "decisions/other-systems#the-raft-locks-queue",
    "decisions/0027-images-are-conda-forge-packages": "decisions/embedded#images",
    "decisions/0028-long-histories-are-sorted-on-disk": "decisions/verdicts#long-histories",
    "decisions/0029-disk-faults-intercept-system-calls": "decisions/faults#disk-faults",
    "decisions/0030-rounds-of-a-fault": "decisions/faults#rounds",
    "decisions/0031-packets-take-a-detour": "decisions/faults#network-faults",
    "decisions/0032-the-host-signs-for-its-protocol": "systems/byzantine",
    "decisions/0033-one-graph-for-weak-consistency": "decisions/verdicts#weak-consistency-models",
    "decisions/0037-each-pod-translates-service-addresses": "decisions/embedded#service-addresses",
    "decisions/0038-a-shop-is-audited-at-rest": "decisions/other-systems#the-shops-steps-and-audit",
    "decisions/0039-a-fault-is-blamed-by-time": "decisions/verdicts#which-fault-is-blamed",
    "decisions/0040-faults-that-remove-pods": "decisions/faults#pod-faults",
    "decisions/0041-a-load-carries-what-its-code-names": "decisions/load#which-files-a-load-carries",
    "decisions/0042-a-dockerfile-is-read-not-run": "decisions/embedded#dockerfiles",
    "decisions/0044-a-torn-tail-is-cut-damage-is-refused": "decisions/raft#torn-writes-and-damage",
    "decisions/0045-peers-authenticate-once": "decisions/raft#authentication",
    "decisions/0046-logical-clocks-travel-beside-messages": "decisions/raft#logical-clocks",
    "decisions/0047-where-the-stores-depart-from-their-papers": "systems/leaderless#the-protocol",
    "decisions/0053-a-slow-machine-gets-less-load": "decisions/verdicts#slow-machines",
    "decisions/0054-a-hang-counts-by-its-time": "contributing/judge",
    "decisions/0055-try-asks-each-question-once": "decisions/command-line#how-try-proposes-experiments",
    "decisions/0056-the-embedded-world-is-one-users-processes": "decisions/embedded#one-users-processes",
    "decisions/0057-rules-that-every-part-keeps": "architecture#rules",
    "decisions/0058-a-lesson-is-data-and-its-run-decides": "decisions/course#lessons-are-data",
    "decisions/0059-the-simulator-runs-in-the-browser": "decisions/course#the-simulator-in-the-browser",
    "decisions/0060-workers-handle-orders-concurrently": "decisions/other-systems#concurrent-saga-workers",
    "decisions/0061-the-isolation-checker-proves-or-says-unknown": "decisions/verdicts#isolation-levels",
    "decisions/0062-one-router-for-users-nodes": "decisions/course#the-router-of-faultlab-test",
    "decisions/0063-arm64-is-tested-under-emulation": "decisions/faults#arm64",
    "decisions/0064-old-entries-leave-memory-before-a-snapshot": "decisions/raft#the-log-in-memory",
    "decisions/0065-secrets-are-masked-where-they-are-recorded": "decisions/permissions#masking",
    "decisions/0066-the-embedded-api-server-stays": "decisions/embedded#its-own-api-server",
    "decisions/0067-traffic-is-measured-with-a-packet-socket": "decisions/faults#measuring-traffic",
    "decisions/0068-an-audit-is-traced": "decisions/load#audits",
    "decisions/0069-a-users-client-runs-in-its-own-process": "decisions/load#a-users-client",
    "decisions/0071-new-connections-are-diverted-with-tproxy": "decisions/faults#http-faults",
    "decisions/0072-outside-hosts-are-affected-inside-the-pod": "decisions/faults#outside-hosts",
    "decisions/0073-a-step-carries-its-state": "decisions/course#each-step-carries-its-state",
    "decisions/0074-the-sandbox-is-a-function-of-its-link": "decisions/course#the-sandbox",
    "decisions/0075-the-start-overlaps-its-steps": "decisions/embedded#start-time-and-cpu-time",
    "decisions/0076-lock-clients-are-locust-users-in-threads": "decisions/load#lock-clients",
    "decisions/0078-a-slow-machine-makes-a-run-longer": "decisions/verdicts#slow-machines",
    "decisions/0079-manifests-are-checked-before-the-start": "decisions/command-line#checking-manifests",
    "decisions/0080-what-faults-need-of-the-kernel": "decisions/faults#kernel-features",
    "decisions/0081-logs-need-consent-and-the-token": "decisions/permissions#logs",
    "decisions/0082-kopf-only-watches": "decisions/operator#kopf-only-watches",
    "decisions/0083-find-runs-ordinary-scenarios": "decisions/command-line#how-find-searches",
    "decisions/0085-what-a-run-costs": "decisions/embedded#start-time-and-cpu-time",
    "exercises": "course#exercises",
    "fallacies": "concepts#the-eight-fallacies",
    "integrations/chaos-toolkit": "ci#chaos-toolkit",
    "integrations/github-actions": "ci#github-actions",
    "integrations/litmus": "ci#litmus",
    "isolation-levels": "histories#check-the-isolation-level-of-a-history",
    "load-files": "load#send-modules-and-data-with-a-locust-file",
    "load-rules": "load",
    "locks": "lock-command",
    "metrics": "reference/metrics",
    "new-users": "steady-state#test-that-new-users-can-connect",
    "python-service": "your-own-service#start-from-python-code",
    "reference/doubts": "inconclusive",
    "soak": "contributing/soak",
    "steady-state-rules": "steady-state",
    "systems/multi-leader": "systems/multileader",
    "systems/orders": "systems/shop",
    "systems/raft-commands": "reference/raft-commands",
    "systems/raft-storage": "contributing/raft-storage",
    "traffic": "steady-state#aim-a-fault-at-a-pod-that-has-traffic",
    "witness": "chaos-mesh#checking-other-tools-faults",
}
"""The pages of earlier releases that were renamed or merged, and the page or section that replaces each."""
CONTRIBUTOR_PAGES: Final = ("add-a-lesson", "architecture", "contributing", "decisions")
"""The pages and folders for people who change the lab. They are outside the users' navigation and search."""
EXPLICIT_ANCHOR: Final = re.compile(r'<a (?:id|name)="([^"]+)"></a>')
_HEADING: Final = re.compile(r"(#{1,6}) +(.+)")
_LINK: Final = re.compile(r"!?\[([^\]]*)\]\([^)]*\)")


def find_manual_folder() -> Path:
    """Returns the folder with the manual's Markdown files, in a wheel or in a checkout."""
    installed = IMPORT_ROOT / WHEEL_FOLDER
    return installed if installed.is_dir() else IMPORT_ROOT.parent / "docs"


def is_for_contributors(path: PurePosixPath) -> bool:
    """Returns whether a page, given by its path in the manual, is one of the contributors' pages."""
    return path.parts[0].removesuffix(".md") in CONTRIBUTOR_PAGES


class AnchorGenerator:
    """Gives the headings of one page the anchors that GitHub gives them."""

    def __init__(self) -> None:
        self._seen: Counter[str] = Counter()

    def allocate_anchor(self, heading: str) -> str:
        """Returns the anchor of the next heading, given as plain text.

        A repeated heading gets the suffix -1, -2 and so on.
        """
        anchor = re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")
        duplicates = self._seen[anchor]
        self._seen[anchor] += 1
        return f"{anchor}-{duplicates}" if duplicates else anchor


@dataclass(frozen=True)
class Mark:
    """A heading, or an anchor that the page sets itself."""

    line: int
    anchor: str
    title: str
    level: int | None
    """The level of a heading, from 1; None for an explicit anchor."""


@dataclass(frozen=True)
class Page:
    """One Markdown page of the manual."""

    path: PurePosixPath
    """The path relative to the manual's folder."""
    text: str

    @property
    def name(self) -> str:
        """The page's name, such as `systems/raft`. A folder's index has the folder's name."""
        is_folder_index = self.path.name == INDEX and len(self.path.parts) > 1
        return str(self.path.parent if is_folder_index else self.path.with_suffix(""))

    def get_marks(self) -> list[Mark]:
        """Returns the page's headings and explicit anchors, in order."""
        return self._marks

    @cached_property
    def _marks(self) -> list[Mark]:
        """The page's headings and explicit anchors, found once and cached."""
        return list(self._find_marks())

    def _find_marks(self) -> Iterator[Mark]:
        """Yields the page's headings and explicit anchors in order, skipping code blocks."""
        anchors = AnchorGenerator()
        in_code = False
        for number, line in enumerate(self.text.splitlines()):
            if line.lstrip().startswith("```"):
                in_code = not in_code
            if in_code:
                continue
            for anchor in EXPLICIT_ANCHOR.findall(line):
                yield Mark(number, anchor, anchor, None)
            if heading := _HEADING.fullmatch(line):
                title = _LINK.sub(r"\1", EXPLICIT_ANCHOR.sub("", heading[2])).replace("`", "").strip()
                yield Mark(number, anchors.allocate_anchor(title), title, len(heading[1]))


def read_pages(manual: Path) -> list[Page]:
    """Reads every Markdown file below the manual's folder, in order of path."""
    return [
        Page(PurePosixPath(file.relative_to(manual).as_posix()), file.read_text(encoding="utf-8"))
        for file in sorted(manual.rglob("*.md"))
    ]


def to_html_path(page: PurePosixPath) -> PurePosixPath:
    """Returns the path of the site's HTML file for a Markdown page; an index page becomes index.html."""
    return page.with_name("index.html") if page.name == INDEX else page.with_suffix(".html")
