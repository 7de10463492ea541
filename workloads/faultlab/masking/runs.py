"""The step that masks the text of a user's system on its way into a run's files.

The load has masked what it knows, but only the operator sees the specs and Secrets of pods that the Scenario
did not create. Passing their values to the load would show them to the Scenario's author.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import Any, Final

import msgspec

from faultlab.contract.load import ABORTS
from faultlab.contract.users import USER_STOPPED
from faultlab.history.operations import CAS_MISMATCH
from faultlab.masking.manifests import ManifestSecrets
from faultlab.masking.masker import PLACEHOLDER, Masker, SecretFinder, replace_spans, split_secret
from faultlab.masking.printed import mask_printed

MIN_CUT_LENGTH: Final = 200
"""The load may have cut a message of this length, also in the middle of a secret."""
_CHUNK_BYTES: Final = 256 * 1024
_MESSAGE_FIELDS: Final = ("error", "message")
_MESSAGE: Final = re.compile(rb""""(?:error|message)": ?("(?:[^"\\]|\\.)*")""")
_ERROR_KIND: Final = re.compile(r"(?:(?:connection|rejected|status|timeout|unclassified): )?")
_JUDGED_ERRORS: Final = frozenset({USER_STOPPED, CAS_MISMATCH, *ABORTS.values()})
_KEYWORD: Final = re.compile(r"[A-Za-z]{1,16}")
"""May be a word of the history's format, such as `append`."""


class RunMasker(Masker):
    """Masks the secrets of a Scenario and of its systems' pods, and the `values` of Secrets with their parts.

    Names that the run's files show anyway stay, also if one of them is a password: those of the pods, and
    the `endpoints` that expectations refer to. Without `masks_plain_words`, so does a value such as `orders`,
    which would take the name from the endpoint `/orders`.
    """

    def __init__(
        self,
        secrets: ManifestSecrets,
        pods: Collection[Mapping[str, Any]] = (),
        *,
        values: Iterable[str] = (),
        endpoints: Iterable[str] = (),
        masks_plain_words: bool = False,
    ) -> None:
        finder = SecretFinder() if masks_plain_words else SecretFinder().for_a_file()
        # The short ones come first, so that the many parts of a large file crowd out no password.
        for value in sorted(values, key=len):
            value_finder = finder.for_a_file() if "\n" in value.strip() else finder
            for part in split_secret(value):
                value_finder.hide(part)
        in_pods = ManifestSecrets([pod.get("spec") for pod in pods])
        public = [secrets.public, *map(secrets.masker.mask, endpoints)]
        pod_names = " ".join([in_pods.public, *(pod["metadata"]["name"] for pod in pods)])
        private = [value for value in in_pods.values if value not in pod_names]
        super().__init__([*secrets.values, *private, *finder.values], secrets.masker.names, " ".join(public))
        self._numbers: dict[str, int] = {}
        self._mask_cached = lru_cache(maxsize=4096)(self._mask_message)

    def mask_message(self, text: str) -> str:
        """Masks an error's message, except for the words by which the judge classifies it."""
        return self._mask_cached(text)

    def _mask_message(self, text: str) -> str:
        if text in _JUDGED_ERRORS:
            return text
        detail = _ERROR_KIND.sub("", text, count=1)
        masked = mask_printed(self, detail)
        if len(text) >= MIN_CUT_LENGTH:
            masked = replace_spans(masked, self.find_cut_value(masked), None)
        return text.removesuffix(detail) + masked

    def mask_data(self, text: str) -> str:
        """Masks a key or a value. Each secret gets a number, so texts that differ stay different."""
        if _KEYWORD.fullmatch(text):
            return text
        return replace_spans(text, self.find_known_values(text), self._number_secret)

    def _number_secret(self, _before: str, secret: str) -> str:
        """Returns a placeholder that the load does not use, and that no following digit can extend."""
        return f"{PLACEHOLDER}{self._numbers.setdefault(secret, len(self._numbers) + 1)}__"

    def store_history(self, unmasked: Path, path: Path) -> None:
        """Moves a history to `path`, and masks its keys, values and messages on the way.

        Raises OSError.
        """
        masked = path.with_name(f"{path.name}.masked")
        try:
            if any(map(self._may_have_secret, _read_chunks(unmasked))):
                with masked.open("wb") as file:
                    for chunk in _read_chunks(unmasked):
                        file.writelines(
                            map(self._mask_event, chunk) if self._may_have_secret(chunk) else chunk
                        )
                masked.replace(path)
            else:
                unmasked.replace(path)
        finally:
            unmasked.unlink(missing_ok=True)
            masked.unlink(missing_ok=True)

    def _may_have_secret(self, lines: list[bytes]) -> bool:
        """Returns false if masking would not change these events. Most have none, and need not be decoded."""
        chunk = b"".join(lines)
        with suppress(ValueError):
            messages = map(msgspec.json.decode, set(_MESSAGE.findall(chunk)))
            return self.may_have_known_value(chunk.decode()) or any(
                self.mask_message(message) != message for message in messages
            )
        return True

    def _mask_event(self, line: bytes) -> bytes:
        """Returns a line of a history without secrets. One that is no event is masked as text."""
        with suppress(ValueError, RecursionError):
            event = msgspec.json.decode(line, type=dict[str, Any])
            texts = {field: event[field] for field in ("key", "value", "error") if field in event}
            masked = self._mask_node(texts)
            return line if masked == texts else msgspec.json.encode(event | masked) + b"\n"
        return mask_printed(self, line.decode(errors="replace")).encode()

    def _mask_node(self, node: Any, field: str = "") -> Any:
        """Returns a copy of decoded JSON with its strings masked. `field` is the name that it has."""
        if isinstance(node, dict):
            return {name: self._mask_node(value, name) for name, value in node.items()}
        if isinstance(node, list):
            return [self._mask_node(element, field) for element in node]
        if isinstance(node, str):
            return self.mask_message(node) if field in _MESSAGE_FIELDS else self.mask_data(node)
        return node


def _read_chunks(path: Path) -> Iterator[list[bytes]]:
    """Yields the file's lines in chunks, each of which holds Python's global lock only briefly."""
    with path.open("rb") as file:
        while lines := file.readlines(_CHUNK_BYTES):
            yield lines
