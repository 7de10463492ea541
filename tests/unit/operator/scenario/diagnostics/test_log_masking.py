"""Secrets that a program prints as part of its data, and whose values the lab does not know."""

import pytest

from faultlab.masking import PLACEHOLDER
from faultlab_operator.common.masking import ManifestSecrets
from faultlab_operator.scenario.diagnostics.log_masking import build_mask


@pytest.fixture
def mask():
    return build_mask(ManifestSecrets({}), (), ())


@pytest.mark.parametrize(
    ("line", "secret"),
    [
        (r'{"request": "{\"password\": \"%s\"}"}', "two words"),
        ("<QueryDict: {'user': ['ann'], 'password': ['%s']}>", "zebra"),
        ("[('Host', 'web'), ('Authorization', '%s')]", "Basic YW5uOnplYnJh"),
        ("[(b'x-api-key', b'%s')]", "zebra"),
        ("Command '['mysql', '-uroot', '-p%s']' returned 1", "zebra"),
        ("ERROR: Cookie: %s", "theme=dark; sessionid=zebra"),
        ("got X-Api-Key: %s from ann", "zebra12345"),
        ("Login(user=ann, password=%s)", "zebra"),
    ],
)
def test_printed_secret_is_masked(mask, line, secret):
    assert mask(line % secret) == line % PLACEHOLDER


@pytest.mark.parametrize(
    "line",
    ["invalid token: signature expired", "KeyError: 'token'", "['name', 'password', 'email']", "token: 1234"],
)
def test_message_about_a_secret_stays_readable(mask, line):
    assert mask(line) == line


def test_control_characters_are_replaced(mask):
    assert mask("a\x07\u202e\tb") == "a\ufffd\ufffd\tb"
