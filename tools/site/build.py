"""Writes the static site into build/site; `make docs` runs this.

It has the pages that `faultlab docs` serves, and the course's player with Python for the browser.
"""

import asyncio
import re
import shutil
from urllib.parse import urldefrag, urljoin

import lessons
from aiohttp.test_utils import TestClient, TestServer

from faultlab_cli.docs.server import build_manual_application

SITE = lessons.ROOT / "build" / "site"
SEARCH_BOX = re.compile(r'<form action="([./]+)/search.html".*?</form>')
LINK = re.compile(r'<(?:a|img) [^>]*?(?:href|src)="([^":]+)"')


async def write_pages() -> None:
    """Writes every page and picture that the home page leads to. Raises if one is missing."""
    addresses = ["/index.html"]
    async with TestClient(TestServer(build_manual_application()), raise_for_status=True) as client:
        for address in addresses:  # It grows as links are followed.
            content = await (await client.get(address)).read()
            if address.endswith(".html"):
                page = content.decode()
                linked = {urldefrag(urljoin(address, link)).url for link in LINK.findall(page)}
                addresses.extend(linked.difference(addresses))
                # The search needs a server, and only this site has the lessons beside the manual.
                content = SEARCH_BOX.sub(
                    r'<a href="\1/learn/index.html">Lessons and sandbox</a>', page
                ).encode()
            file = SITE / address.removeprefix("/")
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(content)


if __name__ == "__main__":
    shutil.rmtree(SITE, ignore_errors=True)
    asyncio.run(write_pages())
    lessons.write(SITE / "learn")
    print("The site is in build/site/. To see it: python3 -m http.server -b 127.0.0.1 -d build/site")
