"""Saves Locust's own report and tables with a run's files.

The verdict does not depend on these files, so a missing one is skipped.
"""

import asyncio
import csv
import logging
import re
from pathlib import Path
from typing import Final

from faultlab.contract.own_client import LOG_FILE
from faultlab.contract.spreadsheets import neutralize_formulas
from faultlab.masking.locust_pages import mask_page, mask_table
from faultlab.masking.printed import mask_printed
from faultlab.masking.runs import RunMasker
from faultlab_operator.errors import MemberUnreachable
from faultlab_operator.members.loads import LoadsHub
from faultlab_operator.runs.record import LOCUST_FILES, replace_file

log = logging.getLogger(__name__)

MAX_FILE_BYTES: Final = 4 * 1024**2
"""The size limit of one file. Locust's report alone takes about a megabyte."""
_ICONS: Final = re.compile(rb'<link rel="shortcut icon"[^>]*>')
_LOCAL_STORAGE_STUB: Final = b"""<head>
    <script>
      try { window.localStorage; } catch {
        const value = { getItem: () => null, setItem() {}, removeItem() {} };
        Object.defineProperty(window, "localStorage", { value });
      }
    </script>"""


def make_standalone(page: bytes) -> bytes:
    """Returns Locust's HTML report in a form that works as a local file.

    The original links to icons that only Locust serves. It also keeps the colour theme in localStorage, which
    a page without an origin may not use.
    """
    return _ICONS.sub(b"", page).replace(b"<head>", _LOCAL_STORAGE_STUB, 1)


def _prepare_file(name: str, body: bytes, masker: RunMasker) -> bytes:
    """Returns a file as it is stored: masked, and with HTML made standalone and formulas in CSV neutralized.

    Raises ValueError or csv.Error if it is malformed, and so cannot be masked.
    """
    text = body.decode(errors="replace")
    mask = masker.mask_message
    if name.endswith(".html"):
        return make_standalone(mask_page(text, mask, masker.is_secret).encode())
    if name.endswith(".csv"):
        return neutralize_formulas(mask_table(text, mask).encode())
    return "\n".join(mask_printed(masker, line) for line in text.split("\n")).encode()


async def save_locust_files(
    loads: LoadsHub, namespace: str, name: str, directory: Path, masker: RunMasker, *, with_log: bool = False
) -> None:
    """Downloads Locust's report files into the run's directory, skipping any that fail.

    `with_log` adds the log, which only some loads serve.
    """

    async def save(file: str, path: str) -> None:
        try:
            body = await loads.fetch_page(namespace, name, path, max_bytes=MAX_FILE_BYTES)
            content = await asyncio.to_thread(_prepare_file, file, body, masker)
            await asyncio.to_thread(replace_file, directory / file, content)
        except (MemberUnreachable, OSError, ValueError, csv.Error) as error:
            log.info("the run goes without %s: %s", file, error)

    files = LOCUST_FILES | ({LOG_FILE: "faultlab/log"} if with_log else {})
    await asyncio.gather(*(save(file, path) for file, path in files.items()))
