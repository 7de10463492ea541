"""Collects the output of `exec` and `attach` sessions by channel."""

import asyncio

from faultlab_kube.remote.channels import Channel


class CapturedOutput:
    def __init__(self) -> None:
        self.all = {Channel.STDOUT: b"", Channel.STDERR: b""}
        self.some = asyncio.Event()

    def __call__(self, channel: Channel, data: bytes) -> None:
        self.all[channel] += data
        self.some.set()
