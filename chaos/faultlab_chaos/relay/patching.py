"""JSON merge patches (RFC 7396) of bodies that may be compressed."""

import zlib
from typing import Final

import msgspec

from faultlab_chaos.contract.http import MAX_PATCHED_BODY

_GZIP_OR_ZLIB: Final = 32 + zlib.MAX_WBITS
_MEMBERS: Final = msgspec.json.Decoder(dict[str, msgspec.Raw])


class CannotPatch(Exception):
    def __init__(self, reason: str) -> None:
        self.reason = reason
        """A key of the contract's `SKIPPED`."""


def patch_body(body: bytes, content_encoding: bytes, patch: str) -> bytes:
    """Applies a JSON merge patch, and returns the uncompressed result.

    Raises CannotPatch if the body cannot be decompressed or is not JSON, or if the patch changes nothing.
    """
    body = _decompress(body, content_encoding.lower())
    try:
        before = msgspec.json.encode(msgspec.json.decode(body))
        result = _merge(body, patch.encode())
        after = msgspec.json.encode(msgspec.json.decode(result))
    except ValueError, msgspec.DecodeError, RecursionError:
        raise CannotPatch("notJson") from None
    if after == before:
        raise CannotPatch("unchanged")
    return result


def _merge(target: bytes, patch: bytes) -> bytes:
    """Returns the JSON `target` with `patch` merged in: null removes a member, and a patch that is no object
    replaces the target. Values that the patch does not name keep their text, so no number is rounded.
    """
    if not _is_object(patch):
        return patch
    members = _MEMBERS.decode(target) if _is_object(target) else {}
    for name, value in _MEMBERS.decode(patch).items():
        if bytes(value) == b"null":
            members.pop(name, None)
        else:
            members[name] = msgspec.Raw(_merge(bytes(members.get(name, b"null")), bytes(value)))
    return msgspec.json.encode(members)


def _is_object(text: bytes) -> bool:
    """Returns whether the JSON text begins like an object, without parsing it."""
    return text.lstrip().startswith(b"{")


def _decompress(body: bytes, encoding: bytes) -> bytes:
    """Returns the body without its gzip or deflate encoding.

    Raises CannotPatch for another encoding, corrupt data or more than `MAX_PATCHED_BODY` bytes.
    """
    if encoding in (b"gzip", b"x-gzip", b"deflate"):
        try:
            body = zlib.decompressobj(_GZIP_OR_ZLIB).decompress(body, MAX_PATCHED_BODY + 1)
        except zlib.error:
            raise CannotPatch("notJson") from None
    elif encoding not in (b"", b"identity"):
        raise CannotPatch("encoding")
    if len(body) > MAX_PATCHED_BODY:
        raise CannotPatch("tooLong")
    return body
