"""Fetches a list of jars from Maven Central or a mirror of it, and verifies each against its pinned hash."""

import base64
import hashlib
import http.client
import os
import re
import time
import urllib.error
import urllib.request
from pathlib import Path
from urllib.parse import quote, unquote
from xml.etree import ElementTree

from faultlab_embedded.images.build import Progress
from faultlab_embedded.images.errors import ImageError
from faultlab_embedded.images.jars import LIBS, Jar, record_jars

CENTRAL = "https://repo.maven.apache.org/maven2"
MAX_JAR_BYTES = 256 << 20
_SILENCE_TIMEOUT_S = 30
_INSTALL_TIMEOUT_S = 1800
_CHUNK_BYTES = 1 << 16
_ADVICE = "check the network, or set FAULTLAB_MAVEN_MIRROR to a mirror of Maven Central"


class MavenRepository:
    """A Maven repository, whose URL may contain a login. Errors never show that login."""

    def __init__(self, url: str) -> None:
        scheme, _, rest = url.rstrip("/").partition("://")
        login, _, location = ("", "", rest) if scheme == "file" else rest.rpartition("@")
        self._url = f"{scheme}://{location}"
        self._login = unquote(login)

    def install(self, label: str, jars: list[Jar], progress: Progress, prefix: Path) -> None:
        """Downloads the jars into `prefix`/LIBS, verifies their pinned hashes, and records the list in
        `prefix`. Raises ImageError, or OSError if it cannot write.
        """
        (prefix / LIBS).mkdir(parents=True)
        deadline = time.monotonic() + _INSTALL_TIMEOUT_S
        for jar in jars:
            progress(f"fetching the jars of {label}", 0, 0)
            data = self._download(jar, deadline)
            if (digest := hashlib.sha256(data).hexdigest()) != jar.sha256:
                raise ImageError(
                    f"{jar.name} from {self._url} has the SHA-256 hash {digest}, "
                    f"not the pinned {jar.sha256}, so nothing was installed"
                )
            (prefix / LIBS / jar.name).write_bytes(data)
        record_jars(jars, prefix)

    def _download(self, jar: Jar, deadline: float) -> bytearray:
        """Downloads a jar before the monotonic time `deadline`. Raises ImageError."""
        failure = f"cannot fetch {jar.name} from {self._url}"
        data = bytearray()
        try:
            request = urllib.request.Request(f"{self._url}/{jar.path}", headers={"User-Agent": "faultlab"})
            if self._login:  # A redirect may lead to another host, which must not get the login.
                encoded = base64.b64encode(self._login.encode()).decode()
                request.add_unredirected_header("Authorization", f"Basic {encoded}")
            with urllib.request.urlopen(request, timeout=_SILENCE_TIMEOUT_S) as response:
                while chunk := response.read1(_CHUNK_BYTES):
                    data += chunk
                    if len(data) > MAX_JAR_BYTES:
                        raise ImageError(f"{failure}: it is larger than {MAX_JAR_BYTES >> 20} MiB")
                    if time.monotonic() > deadline:
                        raise ImageError(f"{failure}: timed out after {_INSTALL_TIMEOUT_S} s")
                if len(data) < int(response.headers.get("Content-Length", 0)):
                    raise ImageError(f"{failure} (the download broke off): {_ADVICE}")
        except urllib.error.HTTPError as error:
            error.close()
            raise ImageError(f"{failure}: status {error.code}, {error.reason}") from error
        except (OSError, ValueError, http.client.HTTPException) as error:
            raise ImageError(f"{failure} ({getattr(error, 'reason', error)}): {_ADVICE}") from error
        return data


def read_configured_url(settings_file: Path) -> str:
    """Returns the mirror of Central in Maven's settings.xml, with its login, or else Central itself.

    Raises ImageError.
    """
    try:
        settings = ElementTree.parse(settings_file)
    except FileNotFoundError:
        return CENTRAL
    except (OSError, ElementTree.ParseError) as error:
        raise ImageError(f"cannot read {settings_file} ({error}): set FAULTLAB_MAVEN_MIRROR") from error
    mirrors = settings.findall("{*}mirrors/{*}mirror")
    # Maven prefers a mirror of exactly this repository to an earlier one with a pattern.
    for mirror in sorted(mirrors, key=lambda candidate: _get_child_text(candidate, "mirrorOf") != "central"):
        patterns = {pattern.strip() for pattern in _get_child_text(mirror, "mirrorOf").split(",")}
        if "!central" in patterns or not patterns & {"central", "*", "external:*"}:
            continue
        url = _get_child_text(mirror, "url")
        for server in settings.findall("{*}servers/{*}server"):
            if _get_child_text(server, "id") == _get_child_text(mirror, "id") and _get_child_text(
                server, "username"
            ):
                login = quote(
                    f"{_get_child_text(server, 'username')}:{_get_child_text(server, 'password')}", safe=":"
                )
                return url.replace("://", f"://{login}@", 1)
        return url
    return CENTRAL


def _get_child_text(element: ElementTree.Element, child: str) -> str:
    """Returns a child's text, with each `${env.NAME}` replaced as Maven does."""
    text = element.findtext(f"{{*}}{child}", "").strip()
    return re.sub(r"\$\{env\.(\w+)\}", lambda match: os.environ.get(match[1], match[0]), text)
