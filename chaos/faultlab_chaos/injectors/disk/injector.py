"""Translates a disk injection into an effect of the container's tracer."""

import errno
import zlib
from contextlib import closing
from itertools import chain
from typing import ClassVar, Final

from faultlab_chaos.agent.containers import Container
from faultlab_chaos.contract.wire import DiskInjection, PodRef
from faultlab_chaos.errors import KernelRefused, RequestRefused
from faultlab_chaos.injectors.contract import ALLOW_PTRACE, CapabilityCheck
from faultlab_chaos.injectors.subject import (
    LEASE_MS,
    NAME,
    POD,
    TIMEOUT_S,
    inject_and_measure,
    running_subject,
)
from faultlab_chaos.injectors.traced import EffectRequest, TracedInjector
from faultlab_chaos.tracing.attachments import Report

MAX_DELAY_MS: Final = 3_600_000
MAX_BITS: Final = 64
MIN_INTERVAL_MS: Final = 100
MAX_PATH_LENGTH: Final = 255


def _check_capability() -> None:
    """Injects a read error into a test process, and raises KernelRefused unless the process gets EIO."""
    with running_subject() as subject, closing(DiskInjector(subject, TIMEOUT_S)) as injector:
        unreadable = DiskInjection(NAME, LEASE_MS, (POD,), action="error", calls=("read",))
        with inject_and_measure(injector, unreadable):
            if subject.read_error() != errno.EIO:
                raise KernelRefused("the fault was accepted but has no effect")


class DiskInjector(TracedInjector[DiskInjection]):
    """Slows or fails a container's file calls, loses its unsynced writes, or flips bits in its files."""

    capability_checks: ClassVar[dict[str, CapabilityCheck]] = {
        "disk": CapabilityCheck(
            "DiskFault: delay and fail calls on files",
            _check_capability,
            f"use an x86_64 or arm64 node, and {ALLOW_PTRACE}",
        )
    }

    def check(self, injection: DiskInjection) -> None:
        """Raises RequestRefused for an unsafe path, an unknown errno, no calls or a number out of range."""
        super().check(injection)
        volumes = list(chain.from_iterable(injection.volumes.values()))
        expectations = {
            "absolute paths without ..": all(map(_is_safe_path, (injection.path, *volumes))),
            f"a delayMs of 1 to {MAX_DELAY_MS}": injection.action != "slow"
            or 0 < injection.delay_ms <= MAX_DELAY_MS,
            "the name of an errno": injection.error in errno.errorcode.values(),
            "a percent above 0 and up to 100": 0 < injection.percent <= 100,
            "some calls": bool(injection.calls),
            f"1 to {MAX_BITS} bits": 0 < injection.bits <= MAX_BITS,
            f"an everyMs of 0 or at least {MIN_INTERVAL_MS}": not injection.every_ms
            or injection.every_ms >= MIN_INTERVAL_MS,
        }
        if unmet := [expected for expected, met in expectations.items() if not met]:
            raise RequestRefused(f"{injection.id}: expected {', '.join(unmet)}")

    def effect(
        self, injection: DiskInjection, pod: PodRef, _container: Container, earlier: Report
    ) -> EffectRequest:
        """Returns the name and arguments of the tracer effect that performs the action on one pod."""
        seed = injection.seed + zlib.crc32(pod.name.encode())
        if injection.action == "loseUnsynced":
            return "loseUnsynced", {
                "path": injection.path,
                "exclude": injection.exclude,
                "volumes": injection.volumes.get(pod.name, ()),
            }
        if injection.action == "flipBits":
            return "flipBits", {
                "path": injection.path,
                "volumes": injection.volumes.get(pod.name, ()),
                "bits": injection.bits,
                "every_s": injection.every_ms / 1000,
                "seed": seed,
                "done": max(injection.flipped.get(pod.name, 0), int(earlier.counters.get("flippedBits", 0))),
            }
        is_slow = injection.action == "slow"
        return "fileCalls", {
            "path": injection.path,
            "calls": injection.calls,
            "delay_s": injection.delay_ms / 1000 if is_slow else 0.0,
            "error": 0 if is_slow else getattr(errno, injection.error),
            "share": injection.percent / 100,
            "seed": seed,
        }


def _is_safe_path(path: str) -> bool:
    """Returns whether the path is absolute, printable, not too long, and free of `..`."""
    return (
        path.startswith("/")
        and path.isprintable()
        and len(path) <= MAX_PATH_LENGTH
        and ".." not in path.split("/")
    )
