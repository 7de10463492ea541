"""Objects as protobuf, written by hand: kubectl itself is asked in `test_kubectl` and in the parity suite."""

from typing import Any

import pytest

from faultlab_embedded.schema import protobuf
from faultlab_embedded.schema.protobuf import NotProtobuf, UnknownKind


def number(value: int) -> bytes:
    value &= (1 << 64) - 1
    out = bytearray()
    while value > 0x7F:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    return bytes([*out, value])


def message(*fields: tuple[int, Any]) -> bytes:
    out = b""
    for at, value in fields:
        if isinstance(value, int):
            out += number(at << 3) + number(value)
        else:
            content = value.encode() if isinstance(value, str) else value
            out += number(at << 3 | 2) + number(len(content)) + content
    return out


def sent(version: str, kind: str, content: bytes) -> bytes:
    return protobuf.MAGIC + message((1, message((1, version), (2, kind))), (2, content))


def test_every_sort_of_field_is_read() -> None:
    time = message((1, 1_767_225_600))
    meta = message((1, "w"), (2, ""), (7, 0), (8, time), (11, message((1, "app"), (2, "x"))))
    probe = message((1, message((3, message((1, message((1, 1), (2, 0), (3, "http"))))))), (2, 5), (3, 0))
    limits = message((1, message((1, "cpu"), (2, message((1, "1"))))))
    container = message((1, "c"), (3, "run"), (3, "it"), (8, limits), (10, probe), (16, 0), (18, 1))
    volume = message((1, "v"), (2, message((19, message((1, message((1, "settings"))))))))
    template = message((2, message((1, volume), (2, container), (4, 0))))
    spec = message((1, 0), (3, template), (5, 0))
    assert protobuf.decode(sent("apps/v1", "Deployment", message((1, meta), (2, spec), (99, "new")))) == {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "w", "creationTimestamp": "2026-01-01T00:00:00Z", "labels": {"app": "x"}},
        "spec": {
            "replicas": 0,
            "template": {
                "spec": {
                    "volumes": [{"name": "v", "configMap": {"name": "settings"}}],
                    "containers": [
                        {
                            "name": "c",
                            "command": ["run", "it"],
                            "resources": {"limits": {"cpu": "1"}},
                            "livenessProbe": {"tcpSocket": {"port": "http"}, "initialDelaySeconds": 5},
                            "tty": True,
                        }
                    ],
                    "terminationGracePeriodSeconds": 0,
                }
            },
        },
    }


def test_bytes_are_base64_and_numbers_have_signs() -> None:
    secret = message((2, message((1, "a"), (2, b"\x00\xff"))))
    assert protobuf.decode(sent("v1", "Secret", secret))["data"] == {"a": "AP8="}
    options = protobuf.decode(sent("v1", "DeleteOptions", message((1, -1))))
    assert options["gracePeriodSeconds"] == -1


def test_what_is_cut_short_or_unknown_says_so() -> None:
    whole = sent("v1", "ConfigMap", message((1, message((1, "name")))))
    says_what_it_is = len(sent("v1", "ConfigMap", b"")) - 2
    for length in {*range(len(whole))} - {says_what_it_is}:
        with pytest.raises((NotProtobuf, UnknownKind)):
            protobuf.decode(whole[:length])
    with pytest.raises(UnknownKind, match="v1 Lamp"):
        protobuf.decode(sent("v1", "Lamp", b""))
