"""Adds the course to the operator's pages: `/v1/course...` (`lessons`) and `/learn/` (`player`)."""

from aiohttp import web

from faultlab_course.calls import SANDBOX_CALLS
from faultlab_course.http.lessons import CourseHandlers
from faultlab_course.http.player import Player, bind_calls
from faultlab_operator.http.web_ui.actions import Actions
from faultlab_operator.runs.store import RunStore
from faultlab_operator.services import Services


def add_routes(app: web.Application, services: Services, store: RunStore, actions: Actions) -> None:
    """Adds the lessons and the sandbox. The operator's `access` decides which routes need the token."""
    app.add_routes(CourseHandlers(services, store, actions).routes())
    app.add_routes(Player("operator", bind_calls(app, SANDBOX_CALLS)).routes())
