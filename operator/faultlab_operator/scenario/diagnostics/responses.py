"""Fetches the load's samples of error responses, and stores them with the run."""

import logging
from collections.abc import Callable
from pathlib import Path
from typing import Final

import msgspec
from msgspec.structs import replace

from faultlab.contract.responses import MAX_SAMPLE_LENGTH, MAX_SAMPLES, ResponseSample
from faultlab.masking.runs import RunMasker
from faultlab_operator.errors import MemberUnreachable
from faultlab_operator.runs.decoding import decode_stored
from faultlab_operator.runs.diagnostics import ErrorResponse, ErrorResponses, WithheldReason, write_responses
from faultlab_operator.services import Services

log = logging.getLogger(__name__)

MAX_BODY_LENGTH: Final = 1000
MAX_LABEL_LENGTH: Final = 250
MAX_DOWNLOAD_BYTES: Final = 1 << 20


async def fetch_samples(
    services: Services, namespace: str, name: str, masker: RunMasker
) -> list[ResponseSample] | WithheldReason:
    """Fetches from the load's pod the latest response to each kind of failed request, up to `MAX_SAMPLES`.

    Their endpoints and errors are masked as in the history. Returns `unavailable` if the request fails.
    """
    try:
        content = await services.loads.fetch_page(
            namespace, name, "faultlab/responses", max_bytes=MAX_DOWNLOAD_BYTES
        )
        samples = decode_stored(content, list[ResponseSample])[:MAX_SAMPLES]
    except (MemberUnreachable, msgspec.DecodeError) as error:
        log.info("cannot fetch the error responses of load %s: %s", name, error)
        return "unavailable"
    return [
        replace(sample, endpoint=masker.mask_data(sample.endpoint), error=masker.mask_message(sample.error))
        for sample in samples
    ]


def save_responses(
    directory: Path, samples: list[ResponseSample] | WithheldReason, mask: Callable[[str], str]
) -> None:
    """Masks the secrets that the load did not know, and then truncates the bodies. Raises OSError."""
    if isinstance(samples, str):
        write_responses(directory, ErrorResponses(withheld=samples))
    elif samples:
        write_responses(directory, ErrorResponses(tuple(_mask_sample(sample, mask) for sample in samples)))


def _mask_sample(sample: ResponseSample, mask: Callable[[str], str]) -> ErrorResponse:
    """Returns the sample as it is stored, with its secrets masked and its texts truncated."""
    body = mask(sample.body[:MAX_SAMPLE_LENGTH])
    return ErrorResponse(
        time_ns=sample.time_ns,
        endpoint=mask(sample.endpoint)[:MAX_LABEL_LENGTH],
        error=mask(sample.error)[:MAX_LABEL_LENGTH],
        body=body[:MAX_BODY_LENGTH],
        status=sample.status,
        content_type=mask(sample.content_type)[:MAX_LABEL_LENGTH],
        truncated=sample.truncated or len(body) > MAX_BODY_LENGTH,
    )
