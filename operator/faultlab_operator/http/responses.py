"""Builds the JSON responses of the operator's routes."""

import msgspec
from aiohttp import web


def make_json_response(document: object, status: int = 200) -> web.Response:
    """Returns a response with the document as JSON. Unlike aiohttp's own, it encodes msgspec's structs."""
    return web.Response(status=status, body=msgspec.json.encode(document), content_type="application/json")
