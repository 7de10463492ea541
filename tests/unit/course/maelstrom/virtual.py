"""Runs the test nodes in one process and in virtual time, under the real router, workloads and judge."""

import importlib
from dataclasses import replace
from random import Random

import msgspec

from faultlab.sim.loop import Loop
from faultlab_course.maelstrom.judge.verdict import judge
from faultlab_course.maelstrom.router.journal import Log
from faultlab_course.maelstrom.run import Run

HANDLING_NS = 100_000
"""The time from a line's arrival to its handling."""


class Life:
    """What one life of a node sees of the world: the `Host` of node.py."""

    def __init__(self, host, name, node_class):
        self.host, self.name = host, name
        self.random = Random(f"{host.seed}/{name}/{host.loop.now}")
        self.postponed = None
        self.node = node_class(self)

    def send(self, message):
        self.host.on_line(self.name, msgspec.json.encode(message))

    def after(self, seconds, fn):
        self.host.loop.after(int(seconds * 1e9), self.do, fn)

    def now(self):
        return self.host.loop.now / 1e9

    def log(self, text):
        self.host.logs[self.name].add(self.host.loop.now, text.encode() + b"\n")

    def do(self, fn, *arguments):
        if self.postponed is not None:
            self.postponed.append((fn, *arguments))
        elif self.host.lives.get(self.name) is self:
            fn(*arguments)


class Virtual:
    """A `Host` of the router."""

    def __init__(self, node_class, seed=0):
        self.loop, self.seed, self.node_class = Loop(), seed, node_class
        self.lives, self.logs = {}, {}
        self.on_line = None

    def start(self, node):
        self.logs.setdefault(node, Log(1 << 20))
        self.lives[node] = Life(self, node, self.node_class)

    def write(self, node, line):
        life = self.lives[node]
        self.loop.after(HANDLING_NS, life.do, life.node.receive, msgspec.json.decode(line))

    def kill(self, node):
        del self.lives[node]

    def pause(self, node):
        self.lives[node].postponed = []

    def resume(self, node):
        life = self.lives[node]
        postponed, life.postponed = life.postponed, None
        for step in postponed:
            self.loop.after(0, life.do, *step)

    def unfinished_line(self, _node):
        return b""

    def advance(self, until_ns):
        self.loop.run(until_ns)


def variant(file, name):
    return importlib.import_module(file.removesuffix(".py")).VARIANTS[name]


def recorded(node_class, options, faults=None):
    return Run(Virtual(node_class, options.seed), options).execute(faults)


def judged(node_class, options, **changes):
    return judge(recorded(node_class, replace(options, **changes)))
