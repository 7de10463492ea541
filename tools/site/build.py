"""Builds the manual's site from docs/; `make docs` runs this in an environment that has the generator.

The site goes into the operator's package, from where the operator serves it, `faultlab docs` opens it, and a
wheel or an image takes it along. Any warning fails the build and leaves the earlier site in place.
"""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import lessons
import yaml
from staging import MERMAID, PLAYER, Staging

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
WORK = ROOT / "build" / "site"
SITE = ROOT / "operator" / "faultlab_operator" / "http" / "site"
FETCHED = {
    "@mermaid-js/tiny/dist/mermaid.tiny.js": str(MERMAID),
    "@mermaid-js/tiny/LICENSE": "assets/mermaid.LICENSE.txt",
    "iframe-worker/shim/index.js": "assets/iframe-worker.js",
    "iframe-worker/LICENSE": "assets/iframe-worker.LICENSE.txt",
}
"""Files of the packages in package.json, and their paths in the site."""
LOADED_FROM_ELSEWHERE = re.compile(r'<(?:script|link|img|iframe)\b[^>]*\b(?:src|href)="((?:https?:)?//[^"]*)')


def build() -> list[str]:
    """Returns the problems; without any, the site is in place."""
    shutil.rmtree(WORK, ignore_errors=True)
    staging = Staging(ROOT, WORK / "docs")
    navigation = staging.run()
    if staging.problems:
        return staging.problems
    shutil.copytree(HERE / "assets", staging.out / "assets")
    for source, destination in FETCHED.items():
        shutil.copyfile(HERE / "node_modules" / source, staging.out / destination)
    navigation.insert(1, {"Lessons": str(PLAYER)})
    settings = yaml.safe_load((HERE / "zensical.yaml").read_text(encoding="utf-8")) | {"nav": navigation}
    (WORK / "mkdocs.yml").write_text(yaml.safe_dump(settings, sort_keys=False), encoding="utf-8")

    if subprocess.run([sys.executable, "-m", "zensical", "build", "--strict"], cwd=WORK).returncode:
        return ["the generator failed: its reasons are above"]
    built = WORK / "site"
    lessons.write(built / PLAYER.parent)
    problems: list[str] = []
    for page in sorted(built.rglob("*.html")):
        addresses = LOADED_FROM_ELSEWHERE.findall(page.read_text(encoding="utf-8"))
        problems += [f"{page.relative_to(built)} loads {address} from another host" for address in addresses]
    if not problems:
        shutil.rmtree(SITE, ignore_errors=True)
        shutil.move(built, SITE)
    return problems


if __name__ == "__main__":
    if found := build():
        sys.exit("\n".join(found))
    print(f"The manual is in {SITE.relative_to(ROOT)}/; `faultlab docs` opens it.")
