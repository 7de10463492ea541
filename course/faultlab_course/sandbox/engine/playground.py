"""One simulated system that a student acts on. Its state is a function of its settings and the actions.

A system subclasses `Playground`, and builds the adapter that its lessons use too. The members are the lab's
real ones, watched by the simulator's own checks.
"""

from collections.abc import Mapping
from typing import Any, ClassVar, Final, NamedTuple

from faultlab.runtime.resp.encoder import Result
from faultlab.sim.case import get_invariant_name
from faultlab.sim.loop import MS
from faultlab.sim.trace import Trace, TraceEvent
from faultlab_course.experiments.adapters.adapter import Adapter
from faultlab_course.experiments.adapters.requests import KeyValueCommands, decode_reply
from faultlab_course.mechanism import Panel, Tone
from faultlab_course.run import Member
from faultlab_course.sandbox.actions import MAX_TIME_MS, Action
from faultlab_course.sandbox.documents import Check, Verdict
from faultlab_course.sandbox.systems import Settings

from .history import KEY, Call, History
from .network import DELAY_MS, DelayingTransport, Fate, Frame, Links
from .note_collector import NoteCollector

MAX_STEP_MS: Final = 500
_SEED: Final = 1
_SETTLE_NS: Final = 10_000
"""How long time advances after an action, so that disk writes finish and the resulting messages are sent."""
_STEP_TAIL_NS: Final = MS // 2
"""How long a step continues after its event, so that it includes the rest of a broadcast."""
_ANSWERED_WITH_OK: Final = ("write", "update")
_DEFINITE_ERRORS: Final = ("-NOTLEADER", "-BUSY", "-ERR", "-UNAVAILABLE")
_REASONS: Final = {"-NOTLEADER": "it reaches no leader", "-UNAVAILABLE": "no quorum"}


class Playground:
    """One simulated system, which carries out a student's actions and reports what follows."""

    invariants: ClassVar[Mapping[str, str]]
    """The invariants that the system's observer checks: each name with its rule in a sentence."""
    reasons: ClassVar[Mapping[str, str]] = {}
    """Why a request failed, for the error replies whose code alone would give a wrong reason."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.note_collector = NoteCollector()
        self.outcomes: set[str] = set()
        """The outcomes that have occurred so far, out of those that a challenge's goals can name."""
        self.broken: dict[str, str] = {}
        """The first violation of each invariant."""
        self.origin_ns = 0
        rule = str(settings.get("rule", "none"))
        self.rule = None if rule == "none" else rule
        """The safety rule that the members break."""
        self.adapter = self.build_adapter(_SEED, self._on_trace_event)
        self.simulation = self.adapter.simulation
        self._commands = KeyValueCommands(has_siblings=self.adapter.has_siblings)
        self.simulation.transport = self.transport = DelayingTransport(
            self.simulation, self.adapter.describe_frame, self._on_arrival
        )
        self.links = Links(self.simulation)
        self.history = History(self.simulation.loop, self.model)
        self.start()
        self.origin_ns = self.simulation.loop.now
        self.note_collector = NoteCollector()

    # What a system must provide.

    def build_adapter(self, seed: int, trace: Trace) -> Adapter:
        """Returns the system, with no member started."""
        raise NotImplementedError

    # Hooks that a system may override, besides `find_obstacle` and `perform` for verbs of its own.

    @property
    def model(self) -> str:
        """The consistency model against which the history is checked."""
        return "siblings" if self.adapter.has_siblings else "register"

    def start(self) -> None:
        """Starts the members, and returns once they serve."""
        self.adapter.start()

    def make_write_call(self, name: str) -> Call:
        """Returns an unsent call that writes a value not written before, through the member `name`."""
        value = str(len(self.history.writes) + 1)
        command = self._commands.make_write(name, KEY, value)
        text = f"write {KEY} = {value}"
        if command.f == "update" and command.value["replaces"]:
            text += f" in place of {' and '.join(command.value['replaces'])}"
        return Call(name, text, *command)

    def make_read_call(self, name: str) -> Call:
        """Returns an unsent call that reads the sandbox's key through the member `name`."""
        return Call(name, f"read {KEY}", *self._commands.make_read(KEY))

    def on_request(self, call: Call) -> None:
        """Called before a request is handed to its member."""

    def show_member(self, name: str) -> Member:
        """Returns a member as the diagram shows it."""
        return self.adapter.show_member(name)

    def build_panels(self) -> tuple[Panel, ...]:
        """Returns the state as a lesson shows it."""
        return self.adapter.build_panels()

    def list_names(self) -> list[str]:
        """Returns the members to show."""
        return list(self.simulation.machines)

    def get_left_column(self) -> tuple[str, ...]:
        """Returns the members to draw on the left, if messages only pass between two sides; otherwise
        nothing.
        """
        return ()

    def read_timers(self) -> dict[str, float]:
        """Returns the remaining share of each member's running timer, from 1 down to 0."""
        return {}

    def on_event(self, event: TraceEvent) -> None:
        """Called for each event of the simulator's trace, except frames and violations."""

    def on_send(self, name: str) -> None:
        """Called when a member sends a frame."""

    def on_success(self, call: Call, result: Result, term: int | None) -> Any:
        """Called when a request has succeeded. Returns its value for the history."""
        del term
        if call.f == "read":
            return self._commands.finish_read(call.member, KEY, result)
        return call.value if call.f in _ANSWERED_WITH_OK else decode_reply(result)

    def was_ignored(self, frame: Frame) -> bool:
        """Returns whether the member that has just received a frame has chosen not to answer it."""
        del frame
        return False

    def update_outcomes(self) -> None:
        """Adds to `outcomes` that a write was acknowledged or that the history is not linearizable, if so.

        Called after each action in which something has happened.
        """
        if any(call.outcome == "ok" for call in self.history.writes):
            self.outcomes.add("write acknowledged")
        if self.history.result == "invalid":
            self.outcomes.add("not linearizable")

    # Actions.

    def apply(self, action: Action) -> None:
        """Carries out an action, runs the simulation briefly, and checks the history if anything happened.

        An action that cannot have an effect now only adds a sentence about that.
        """
        if action.verb == "wait":
            self._advance((action.number or 0) * MS)
        elif action.verb == "step":
            self._step()
        elif obstacle := self.find_obstacle(action):
            self.note_collector.add_action(self.now_ms, f"“{action}” does nothing: {obstacle}.")
        else:
            self.note_collector.add_action(self.now_ms, self.perform(action))
            self.adapter.run_until(self.simulation.loop.now + _SETTLE_NS)
        if self.note_collector:
            self._judge()
            self.update_outcomes()
        # The recorder would otherwise keep all frames since its last digest, and checkpoints would copy them.
        self.simulation.recorder.digest()

    def find_obstacle(self, action: Action) -> str:
        """Returns why an action can have no effect now, or an empty string if it can."""
        for name in action.members:
            if name not in self.list_names():
                return f"{name} is not a member"
        match action:
            case Action("drop" | "delay", (source, target), position):
                if len(self.transport.get_frames_on_link(source, target)) < (position or 1):
                    return "no such message is in flight"
            case Action("cut", (one, other)) if self.links.is_cut(one, other):
                return "the link is cut already"
            case Action("mend", (one, other)) if not self.links.is_cut(one, other):
                return "the link is not cut"
            case Action("isolate", (name,)) if self.links.is_isolated(name):
                return f"{name} is isolated already"
            case Action("reconnect", (name,)) if not (
                self.links.is_isolated(name) or self.links.list_mendable(name)
            ):
                return f"{name} is connected"
            case Action(
                "write" | "read" | "crash" | "restart" | "pause" | "resume" | "timeout" as verb, (name,)
            ):
                return self._find_process_obstacle(verb, name)
        return ""

    def perform(self, action: Action) -> str:
        """Carries out an action that has no obstacle, and returns a sentence about it."""
        match action:
            case Action("write" | "read" as verb, (name,)):
                return self._send(
                    self.make_write_call(name) if verb == "write" else self.make_read_call(name)
                )
            case Action("crash" | "restart" | "pause" | "resume" as verb, (name,)):
                return self._act_on_process(verb, name)
            case Action("drop" | "delay" as verb, (source, target), position):
                return self._act_on_frame(
                    verb, self.transport.get_frames_on_link(source, target)[(position or 1) - 1]
                )
        return self._act_on_links(action)

    def _find_process_obstacle(self, verb: str, name: str) -> str:
        """Returns why the state of a member's process rules out an action, or an empty string."""
        machine = self.simulation.machines[name]
        if verb == "restart":
            return "" if machine.down_reasons else f"{name} has not crashed"
        if machine.process is None:
            return f"{name} is down"
        if verb == "resume" and not machine.paused:
            return f"{name} is not paused"
        if verb in ("pause", "timeout") and machine.paused:
            return f"{name} is paused"
        return ""

    def _act_on_process(self, verb: str, name: str) -> str:
        """Crashes, restarts, pauses or resumes a member, and returns a sentence about it.

        A crash is a power loss, after which the member stays down until the student restarts it.
        """
        machine = self.simulation.machines[name]
        if verb == "crash":
            machine.down_reasons["until the student restarts it"] = None
            # After a power loss, the peers get no notice that the connections have closed. They must time
            # out.
            self.simulation.end_process(name, power=True, reason="crash")
            return f"You crash {name}. Only what is on its disk survives."
        if verb == "restart":
            machine.down_reasons.clear()
            self.simulation.start(name)
            self.simulation.forget_earlier_processes()
            return f"You restart {name}."
        if verb == "pause":
            machine.pause()
            return f"You pause {name}. Messages wait for it, and its timers stand still."
        machine.resume()
        return f"You resume {name}."

    def _act_on_frame(self, verb: str, frame: Frame) -> str:
        """Drops or delays a frame, and returns a sentence about it."""
        message = f"{frame.content.text} from {frame.source} to {frame.target}"
        if verb == "drop":
            self.transport.drop(frame)
            return f"You drop {message}."
        self.transport.delay(frame)
        return f"You delay {message} by {DELAY_MS} ms."

    def _act_on_links(self, action: Action) -> str:
        """Cuts or restores links, and returns a sentence about it."""
        match action:
            case Action("cut", (one, other)):
                self.links.cut(one, other)
                return f"You cut the link between {one} and {other}."
            case Action("mend", (one, other)):
                self.links.mend(one, other)
                return f"You mend the link between {one} and {other}."
            case Action("isolate", (name,)):
                self.links.isolate(name)
                return f"You cut all links of {name}."
            case Action("reconnect", (name,)):
                self.links.reconnect(name)
                return f"You reconnect {name}."
            case Action("heal"):
                self.links.heal()
                return "You mend all links."
        raise NotImplementedError(f"{type(self).__name__} does not know the action {action}")

    # Time.

    @property
    def now_ms(self) -> int:
        """The simulated time since the student began."""
        return (self.simulation.loop.now - self.origin_ns) // MS

    @property
    def is_over(self) -> bool:
        """Whether the sandbox has reached its time limit, `MAX_TIME_MS`."""
        return self.now_ms >= MAX_TIME_MS

    def _advance(self, duration_ns: int) -> None:
        """Runs the simulation for a duration, but not beyond the sandbox's time limit."""
        self.adapter.run_until(min(self.simulation.loop.now + duration_ns, self.origin_ns + MAX_TIME_MS * MS))

    def _step(self) -> None:
        """Advances time to the next thing worth a note, or by `MAX_STEP_MS` at most."""
        loop = self.simulation.loop
        deadline_ns = loop.now + MAX_STEP_MS * MS
        while not self.note_collector and loop.now < deadline_ns and not self.is_over:
            self._advance(loop.next_ns(deadline_ns) - loop.now)
        if self.note_collector:
            self._advance(_STEP_TAIL_NS)
        elif not self.is_over:
            self.add_note(f"{MAX_STEP_MS} ms pass with only routine messages.")

    # Events and notes.

    def add_note(self, text: str, tone: Tone = "plain") -> None:
        """Reports something that a student should see. A step stops there."""
        self.note_collector.add_event(self.now_ms, text, tone)

    def report_broken(self, invariant: str, description: str) -> None:
        """Records a violation. Only the first of each invariant is reported, because they repeat."""
        if invariant not in self.broken:
            self.broken[invariant] = description
            self.add_note(f"This breaks “{invariant}”: {description}.", "bad")

    def _on_trace_event(self, event: TraceEvent) -> None:
        """Reports a violation, fails a crashed member's calls, and calls `on_send` or `on_event`."""
        if event.kind == "sent":
            self.on_send(event.member)
        if event.kind in ("sent", "received", "dropped"):
            return
        if event.kind == "violation":
            invariant = get_invariant_name(event.text)
            self.report_broken(invariant, event.text.removeprefix(f"{invariant}: "))
            return
        if event.kind == "crashed":
            self._fail_open_calls(event.member)
        self.on_event(event)

    def _fail_open_calls(self, name: str) -> None:
        """Ends a member's unanswered calls as `connection lost`, with an uncertain outcome."""
        for call in self.history.calls:
            if call.member == name and call.outcome == "invoke":
                self._fail(call, "connection lost", certain=False)

    def _on_arrival(self, frame: Frame, lost: bool) -> None:
        """Records whether a frame was received, lost, queued or ignored, unless it is routine."""
        if frame.content.routine:
            return
        fate: Fate = "received"
        if lost:
            fate = "lost"
        elif self.simulation.machines[frame.target].paused:
            fate = "queued"
        elif self.was_ignored(frame):
            fate = "ignored"
        self.note_collector.add_arrival(self.now_ms, frame, fate)

    # Clients.

    def _send(self, call: Call) -> str:
        """Submits a call to its member, adds it to the history, and returns the action's description."""
        self.history.begin(call)
        self.on_request(call)
        self.adapter.submit(call.member, call.words, _Slot(self, call))
        return f"You ask {call.member} to {call.text}."

    def on_answer(self, call: Call, result: Result, term: int | None) -> None:
        """Records a member's answer in the history, and adds a note about it.

        An error reply fails the request. An answer to a request that has already ended is ignored.
        """
        if call.outcome != "invoke":
            return
        if isinstance(result, str) and result.startswith("-"):
            code = result.partition(" ")[0]
            certain = code in _DEFINITE_ERRORS
            reason = _REASONS.get(code, "refused" if certain else "no quorum")
            self._fail(call, self.reasons.get(result, reason), certain=certain)
            return
        value = self.on_success(call, result, term)
        if call.f in _ANSWERED_WITH_OK:
            self.history.end(call, "ok", "OK", value)
            self.add_note(f"{call.member} acknowledges the {call.text}.", "good")
        else:
            answer = (" and ".join(value) if isinstance(value, list) else value) or "nothing"
            self.history.end(call, "ok", answer, value)
            # This is not green, because the answer may be a wrong one.
            self.add_note(f"{call.member} answers “{call.text}” with {answer}.")

    def _fail(self, call: Call, reason: str, *, certain: bool) -> None:
        """Ends a request that did not succeed.

        Unless the failure is `certain`, a write's outcome is unknown.
        """
        if certain or call.f == "read":
            self.history.end(call, "fail", f"failed: {reason}", call.value)
            self.add_note(f"“{call.text}” fails at {call.member}: {reason}.", "warn")
        else:
            self.history.end(call, "info", f"unknown: {reason}", call.value)
            self.add_note(f"“{call.text}” ends at {call.member}: {reason}. It may still take effect.", "warn")

    # What a student sees.

    def _judge(self) -> None:
        """Checks the history, and adds a note when it first becomes invalid."""
        before = self.history.result
        self.history.judge()
        if self.history.result == "invalid" != before:
            self.add_note("The history is no longer linearizable.", "bad")

    def build_verdict(self) -> Verdict:
        """Returns the verdict on the run so far: the history's result and the state of each invariant."""
        names = dict.fromkeys([*self.invariants, *self.broken])
        checks = tuple(
            Check(name=name, rule=self.invariants.get(name, ""), broken=self.broken.get(name, ""))
            for name in names
        )
        return Verdict(
            result=self.history.result,
            allows_siblings=self.adapter.has_siblings,
            text=self.history.summarize(),
            checks=checks,
        )


class _Slot(NamedTuple):
    playground: Playground
    call: Call

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Passes a member's result for the call to the playground's `on_answer`."""
        del member
        self.playground.on_answer(self.call, result, term)
