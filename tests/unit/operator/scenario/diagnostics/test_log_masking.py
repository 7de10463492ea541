"""Secrets that a program prints as part of its data, and whose values the lab does not know."""

import pytest

from faultlab.masking.manifests import ManifestSecrets
from faultlab.masking.masker import PLACEHOLDER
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
        ("{User:app Password:%s Host:db}", "zebra"),
        ("&{User:app Login:{Password:%s}}", "ze]bra"),
        ("map[Authorization:[%s] Accept:[*/*]]", "Bearer zebra"),
        ("map[X-Api-Key:[%s]]", "zebra"),
        ("map[password:%s user:app]", "zebra"),
        ('http.Header{"X-Api-Key":[]string{"%s"}}', "zebra"),
        ('{"password"=>"%s"}', "two words"),
        ("{:user=>'ann', :password => '%s'}", "zebra"),
        ("Array ( [password] => %s [user] => ann )", "two words"),
        ('Login { password: Some("%s") }', "zebra"),
        ("Login { User = ann, Password = %s }", "zebra"),
        ("{&quot;password&quot;: &quot;%s&quot;}", "ze&amp;bra"),
        ("{&#39;token&#39;=&gt;&#39;%s&#39;}", "zebra"),
        (r'{"url":"postgres:\/\/app:%s@db\/shop"}', "zebra"),
        (r'{"url":"/a?b=c\u0026token=%s"}', "zebra"),
        ("GET /login?next=%%2Fa%%3Ftoken%%3D%s%%26b", "zebra"),
    ],
)
def test_printed_secret_is_masked(mask, line, secret):
    assert mask(line % secret) == line % PLACEHOLDER


@pytest.mark.parametrize(
    "line",
    [
        "invalid token: signature expired",
        "KeyError: 'token'",
        "['name', 'password', 'email']",
        "token: 1234",
        "{Op:dial Err:dial tcp auth:8080: refused Token:<nil> Password: Host:db}",
        "cannot reach auth:redis",
        "[credentials] => Array",
        "a &lt; b &#10; 100%25",
    ],
)
def test_message_about_a_secret_stays_readable(mask, line):
    assert mask(line) == line


def test_control_characters_are_replaced(mask):
    assert mask("a\x07\u202e\tb") == "a\ufffd\ufffd\tb"


@pytest.mark.parametrize(
    ("value", "printed"),
    [
        ("sunshine", "sunshine"),
        ("p@ss w/rd7", "p%40ss%20w%2Frd7"),
        ("[mail]\nrelay = Mk7Relay\nregion: Mk7Region\n", "Mk7Relay"),
        ("first-Mk7Line\nsecond-Mk7Line\n", "second-Mk7Line"),
        ("https://hooks.example/services/T0/Mk7Hook", "/services/T0/Mk7Hook"),
    ],
    ids=["a word", "URL-encoded", "a setting of a file", "a line", "the path of a webhook"],
)
def test_the_value_of_a_secret_needs_no_name_beside_it(value, printed):
    assert (
        build_mask(ManifestSecrets({}), (), [value])(f"failed for {printed}.") == f"failed for {PLACEHOLDER}."
    )
