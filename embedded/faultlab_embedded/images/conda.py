"""Lists and installs conda-forge's packages with py-rattler, which verifies their checksums."""

import asyncio
import re
import time
from collections.abc import Coroutine, Sequence
from pathlib import Path
from typing import Any

import rattler
from rattler.networking import RetryMiddleware

from faultlab_embedded.images.build import Progress
from faultlab_embedded.images.errors import ImageError
from faultlab_embedded.images.versions import Version, format_version, parse

_INDEX_TIMEOUT_S = 120
_INSTALL_TIMEOUT_S = 1800
_DELIVERY_TIMEOUT_S = 5


class _RattlerEventLoop(asyncio.SelectorEventLoop):
    """An event loop that closes only after rattler's threads have finished delivering their results.

    Such a thread releases the GIL while it wakes the loop. If Python exits before the thread has the GIL
    back, the process aborts.
    """

    _delivering = 0

    def call_soon_threadsafe(self, *arguments: Any, **options: Any) -> asyncio.Handle:  # type: ignore[override]
        """Schedules the callback, and counts the call as in progress so that `close` can wait for it."""
        self._delivering += 1
        try:
            return super().call_soon_threadsafe(*arguments, **options)
        finally:
            self._delivering -= 1

    def close(self) -> None:
        """Waits a limited time for other threads to finish scheduling callbacks, then closes the loop."""
        deadline = time.monotonic() + _DELIVERY_TIMEOUT_S
        while self._delivering and time.monotonic() < deadline:
            time.sleep(0.001)
        super().close()


class Channel:
    """conda-forge or a mirror of it. Methods raise ImageError."""

    def __init__(self, url: str, index_cache: Path) -> None:
        self._url = url
        self._client = rattler.Client([RetryMiddleware(1)])
        self._gateway = rattler.Gateway(cache_dir=index_cache, client=self._client)

    def list_versions(self, package: str) -> set[Version]:
        """Returns the package's releases for this platform, without pre-releases."""
        platforms = [rattler.Subdir.current(), rattler.Subdir("noarch")]
        query = self._gateway.query([self._url], platforms, [package], recursive=False)
        records_by_platform = self._run(query, f"look up {package}", _INDEX_TIMEOUT_S)
        texts: set[str] = set()
        for records in records_by_platform:
            texts.update(str(record.version) for record in records)
        return {parse(text) for text in texts if re.fullmatch(r"[\d.]+", text)}

    def install(self, package: str, version: Version, progress: Progress, staging: Path, final: Path) -> None:
        """Downloads and installs the package and its dependencies in `staging`, to be run from `final`."""
        label = f"{package} {format_version(version)}"
        progress(f"resolving {label}", 0, 0)
        solving = rattler.solve(
            [self._url],
            [f"{package} =={format_version(version)}"],
            gateway=self._gateway,
            virtual_packages=rattler.VirtualPackage.detect(),
        )
        records = self._run(solving, f"resolve {label}", _INDEX_TIMEOUT_S)
        installing = rattler.install(
            records,
            staging,
            alternative_target_prefix=final,
            cache_dir=staging.with_name("packages"),
            client=self._client,
            execute_link_scripts=False,
            show_progress=False,
            reporter=_Reporter(f"fetching {label}", records, progress),  # type: ignore[abstract]
        )
        self._run(installing, f"fetch {label}", _INSTALL_TIMEOUT_S)

    def _run[T](self, work: Coroutine[Any, Any, T], action: str, timeout_s: int) -> T:
        """Runs the coroutine in a new event loop and returns its result.

        Any failure or timeout becomes an ImageError that says "cannot <action>", without passwords.
        """
        try:
            with asyncio.Runner(loop_factory=_RattlerEventLoop) as runner:
                return runner.run(asyncio.wait_for(work, timeout_s))
        except Exception as error:  # rattler's exceptions have no other common base.
            cause = f"timed out after {timeout_s} s" if isinstance(error, TimeoutError) else str(error)
            message = f"cannot {action} at {self._url}: {' '.join(cause.split())}"
            raise ImageError(re.sub(r"(?<=://)[^/\s]*@", "", message)) from error  # Drops passwords.


class _Reporter(rattler.InstallerReporter):
    """Sums up the downloads of all packages. rattler's other callbacks are optional."""

    def __init__(self, step: str, records: Sequence[rattler.RepoDataRecord], progress: Progress) -> None:
        self._step = step
        self._progress = progress
        self._total = sum(record.size or 0 for record in records)
        self._done = [0] * len(records)
        progress(step, 0, self._total)

    def on_populate_cache_start(self, operation: int, _package_name: str) -> int:
        """Returns the operation's index, by which rattler's later callbacks identify the package."""
        return operation

    def on_download_start(self, cache_entry: int) -> int:
        """Returns the package's index, which rattler then passes to `on_download_progress`."""
        return cache_entry

    def on_download_progress(self, download_idx: int, progress: int, _total: int | None) -> None:
        """Records the bytes downloaded of one package, and reports the sum over all packages."""
        self._done[download_idx] = progress
        self._progress(self._step, sum(self._done), self._total)
