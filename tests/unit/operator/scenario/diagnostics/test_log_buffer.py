"""What remains of logs that are too large, and how they are masked."""

from itertools import pairwise

import pytest

from faultlab.masking.masker import PLACEHOLDER, Masker
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.scenario.diagnostics.log_buffer import MAX_LINE_BYTES, LogBuffer
from faultlab_operator.scenario.diagnostics.log_masking import MAX_LINE_CHARS, mask_lines

from tests.unit.operator.scenario.diagnostics.cluster import START_NS, format_line


def test_flood_keeps_the_time_around_faults_and_spares_other_logs() -> None:
    buffer = LogBuffer(max_bytes=20_000)
    buffer.fault_times_ns = [START_NS + second * NS_PER_S for second in (1000, 2000)]
    flood, quiet = buffer.create_log(), buffer.create_log()
    for second in range(3000):
        buffer.append(flood, format_line(second, str(second)))
        if second % 300 == 150:
            buffer.append(quiet, format_line(second, "tick"))
    assert sum(block.size for block in flood.blocks) <= 30_000
    buffer.trim()
    lines = mask_lines(flood, str)
    assert {int(line.text) for line in lines} >= {0, *range(995, 1020), *range(1980, 2020), 2999}
    for before, line in pairwise(lines):
        assert line.cut_before == (int(line.text) > int(before.text) + 1)
    assert len(mask_lines(quiet, str)) == 10


@pytest.mark.parametrize(
    "text",
    [
        " " * (MAX_LINE_CHARS - 5) + "Mk7Known",
        "\x1b[36mpassword\x1b[0m=\x1b[35mMk7Colored\x1b[0m",
        f"-----BEGIN PRIVATE KEY-----\n{'Mk7A' * 16}\n{'Mk7B' * 16}\n-----END PRIVATE KEY-----",
    ],
    ids=["at the truncation", "coloured", "over several lines"],
)
def test_secret_is_masked(text: str) -> None:
    buffer = LogBuffer()
    log = buffer.create_log()
    buffer.append(log, b"".join(format_line(1, line) for line in text.split("\n")))
    masked = "".join(line.text for line in mask_lines(log, Masker(["Mk7Known"]).mask))
    assert "Mk7" not in masked
    assert PLACEHOLDER[:5] in masked


def test_long_and_binary_lines_become_bounded_text() -> None:
    buffer = LogBuffer()
    log = buffer.create_log()
    buffer.append(log, format_line(1, "x" * 100_000) + format_line(2, "?").replace(b"?", b"\xff"))
    assert len(log.blocks[0].data) <= MAX_LINE_BYTES + 1
    lines = [(line.text, line.truncated) for line in mask_lines(log, str)]
    assert lines == [("x" * MAX_LINE_CHARS, True), ("\ufffd", False)]
