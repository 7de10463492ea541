"""Assembles the web UI's backend: its routes, and the watcher that feeds them."""

import asyncio
import secrets
from collections.abc import AsyncIterator

from aiohttp import web

from faultlab_operator.http.masked_scenarios import MaskedScenarios
from faultlab_operator.http.web_ui.actions import Actions
from faultlab_operator.http.web_ui.journal import Journal
from faultlab_operator.http.web_ui.replays import ReplayHandlers
from faultlab_operator.http.web_ui.stream import LabStream
from faultlab_operator.http.web_ui.watcher import LabWatcher
from faultlab_operator.runs.store import RunStore
from faultlab_operator.services import Services


class WebUi:
    """The web UI's backend. Register `watch` with `cleanup_ctx`, and `close` with `on_shutdown`."""

    def __init__(self, services: Services, store: RunStore) -> None:
        settings = services.settings
        page = f"{settings.pages_url}/" if settings.pages_url else ""
        self.journal = self._journal = Journal(secrets.token_hex(4), settings.world, page)
        self.masked_scenarios = MaskedScenarios()
        self._watcher = LabWatcher(services, self._journal, store, self.masked_scenarios)
        self.alarms = self._watcher.alarms
        self._stream = LabStream(self._journal, self._watcher)
        self._replays = ReplayHandlers(store)
        self.actions = Actions(services)

    def routes(self) -> list[web.RouteDef]:
        """Returns the routes of the event stream, the replays and the actions."""
        return [
            *self._stream.routes(),
            *self._replays.routes(),
            *self.actions.routes(),
        ]

    async def watch(self, _app: web.Application) -> AsyncIterator[None]:
        """Runs the watcher in the background while the application runs."""
        task = asyncio.create_task(self._watcher.run(), name="web-ui")
        yield
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)

    async def close(self, _app: web.Application) -> None:
        """Closes the journal, which ends the open streams."""
        self._journal.close()
