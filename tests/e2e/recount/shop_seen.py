"""What the customers and the members of an OrderProcessing saw while its load ran."""

import re
from datetime import datetime
from statistics import median

from .files import Call, Json, Run
from .rules import Values, figure, format_duration, format_time, rule
from .shop import DONE, books_of, placed_of, reads_of, states_of

S = 10**9


def _facts(run: Run, event_type: str) -> list[Json]:
    """Returns the facts of the events of this type."""
    return [event | event["facts"] for event in run.of_type(event_type)]


def epoch_ns(run: Run) -> int:
    """The wall time at which the history's clock is zero."""
    event = run.events[0]
    return round(datetime.fromisoformat(event["wallTime"]).timestamp() * 1e6) * 1000 - event["timeNs"]


def _first_effect(run: Run, effect: str) -> dict[str, int]:
    entries = [entry for books in books_of(run) for entry in books["ledger"] if entry[1] == effect]
    return {entry[0]: entry[4] * 1000 - epoch_ns(run) for entry in reversed(entries)}


def _blocked(run: Run) -> list[Call]:
    return [call for call in run.calls if (call.completion or {}).get("error", "").startswith("LOCKED")]


@rule(r"^Between <time> and <time>, <n> requests? needed a locked row, waited up to <time>")
def waited(run: Run, _: re.Match[str]) -> Values:
    calls = _blocked(run)
    longest = max(call.end - call.start for call in calls)
    yield format_time(calls[0].start), format_time(calls[-1].start), len(calls), format_duration(longest)


@figure("requestsBlocked")
def blocked(run: Run) -> int:
    return len(_blocked(run))


@rule(r"<n> requests? w(?:as|ere) blocked by a locked row")
def were_blocked(run: Run, _: re.Match[str]) -> Values:
    yield (blocked(run),)


@figure("blockedMs")
def blocked_ms(run: Run) -> float:
    changes = sorted(change for call in _blocked(run) for change in ((call.start, 1), (call.end, -1)))
    total = waiting = before = 0
    for time, change in changes:
        total += time - before if waiting else 0
        waiting, before = waiting + change, time
    return total / 1e6


@rule(r"^The other <n> of the <n> failed orders and cancellations")
def other_failures(run: Run, _: re.Match[str]) -> Values:
    failed = sum(call.is_write and call.outcome != "ok" for call in run.calls)
    yield failed - blocked(run), failed


@rule(r"voted yes on (?:the cancellation of )?<name> and .* The decision took more than <time>")
def in_doubt(run: Run, match: re.Match[str]) -> Values:
    def times_of(event_type: str) -> list[int]:
        facts = _facts(run, event_type)
        return [fact["timeNs"] for fact in facts if fact["order"].partition("-")[2] == match[1]]

    began, ended = times_of("InDoubt"), times_of("DoubtResolved")
    yield match[1], format_duration(max(ended) - min(began))


@rule(r"^At <time> (?:the cancellation of )?<name> was (committed|aborted): its coordinator")
def resolved(run: Run, _: re.Match[str]) -> Values:
    for fact in _facts(run, "DoubtResolved"):
        order = fact["order"].partition("-")[2]
        yield format_time(fact["timeNs"]), order, "committed" if fact["committed"] else "aborted"


def _own_order_delays(run: Run) -> list[int]:
    placed, delays = placed_of(run), []
    for read, states in reads_of(run, audits=False):
        ends = [placed[order].end for order in read.invoke["value"] if order not in states]
        delays += [read.start - min(ends)] if ends else []
    return delays


@figure("readsWithoutOwnOrder")
def forgetful(run: Run) -> int:
    return len(_own_order_delays(run))


@rule(r"<n> reads? lacked the customer's own order, up to <time> after")
def own_orders(run: Run, _: re.Match[str]) -> Values:
    yield forgetful(run), format_duration(max(_own_order_delays(run)))


def _pending_for(run: Run) -> dict[str, int]:
    """The longest time after its reservation for which an order showed as pending, if that is 2 s or more."""
    reserved, delays = _first_effect(run, "reserved"), {}
    for read, states in reads_of(run, audits=False):
        for order, state in states.items():
            if state == "pending" and read.start - reserved.get(order, read.start) >= 2 * S:
                delays[order] = read.start - reserved[order]
    return delays


@figure("ordersProgressUnknown")
def hidden(run: Run) -> int:
    return len(_pending_for(run))


@rule(r"<n> orders? still showed as pending up to <time> after")
def uninformed(run: Run, _: re.Match[str]) -> Values:
    yield hidden(run), format_duration(max(_pending_for(run).values()))


def _half_done(run: Run) -> set[str]:
    orders: set[str] = set()
    for _, states in reads_of(run, audits=False):
        orders.update(order for order, state in states.items() if state in DONE)
    return orders


@figure("ordersSeenHalfDone")
def half_done(run: Run) -> int:
    return len(_half_done(run))


@rule(r"[Cc]ustomers saw <n> orders? half done")
def saw_half_done(run: Run, _: re.Match[str]) -> Values:
    yield (half_done(run),)


@rule(r"<n> of the orders seen half done failed later")
def failed_later(run: Run, _: re.Match[str]) -> Values:
    states = states_of(run)
    yield (sum(states.get(order) == "rejected" for order in _half_done(run)),)


@figure("ordersMisread")
def misread(run: Run) -> int:
    orders: set[str] = set()
    for books in books_of(run):
        for model in books["readModels"].values():
            orders.update(row[0] for row in books["orders"] if model.get(row[0]) != row[3])
    return len(orders)


@rule(r"read model stayed wrong about <n> of <n> order")
def wrong_model(run: Run, _: re.Match[str]) -> Values:
    yield misread(run), len(states_of(run))


@rule(r"read model was right about all <n> orders")
def right_model(run: Run, _: re.Match[str]) -> Values:
    if not misread(run):
        yield (len(states_of(run)),)


def _replays(run: Run) -> list[bool]:
    """Returns, for each repeated checkpoint, whether it equals the first."""
    digests: dict[tuple[object, ...], list[int]] = {}
    for fact in _facts(run, "ModelAt"):
        digests.setdefault((fact["subject"], fact["position"], fact["projection"]), []).append(fact["digest"])
    return [digest == first for first, *later in digests.values() for digest in later]


@figure("replayDifferences")
def replay_differences(run: Run) -> int:
    return _replays(run).count(False)


@rule(r"^The rebuilt read model was the same as the original at <n> of <n> earlier")
def replayed(run: Run, _: re.Match[str]) -> Values:
    yield sum(_replays(run)), len(_replays(run))


@rule(r"differed from the original at <n> of <n> position")
def replay_differed(run: Run, _: re.Match[str]) -> Values:
    yield replay_differences(run), len(_replays(run))


@rule(r"same read model as its predecessor at <n> earlier")
def replay_agreed(run: Run, _: re.Match[str]) -> Values:
    if all(_replays(run)):
        yield (len(_replays(run)),)


@rule(r"^<name> had applied at least <n> events? with the projection (\w+)")
def replaced(run: Run, match: re.Match[str]) -> Values:
    lives: dict[str, int] = {}
    for fact in _facts(run, "ModelAt"):
        if (fact["subject"], fact["projection"]) == (match[1], match[3]):
            lives[fact["incarnation"]] = fact["position"]
    return ((match[1], position, match[3]) for position in lives.values())


@figure("mailsRepeated")
def mails_repeated(run: Run) -> int:
    return sum(count > 1 for books in books_of(run) for count in books["mails"].values())


@rule(r"<n> confirmations? w(?:as|ere) mailed")
def mailed(run: Run, _: re.Match[str]) -> Values:
    yield (mails_repeated(run),)


@rule(r"gave up waiting for <n> steps? and compensated")
def timed_out(run: Run, _: re.Match[str]) -> Values:
    yield (len(run.of_type("StepTimedOut")),)


@rule(r"^The orchestrator found <n> unfinished order")
def resumed(run: Run, _: re.Match[str]) -> Values:
    yield (len({order for fact in _facts(run, "SagasResumed") for order in fact["commands"]}),)


@rule(r"^Inboxes recognized <n> repeated message")
def duplicates(run: Run, _: re.Match[str]) -> Values:
    yield (len(run.of_type("DuplicateIgnored")),)


@rule(r"^Outbox row <n> \(.*\) was still unsent after row <n>")
def committed_late(run: Run, _: re.Match[str]) -> Values:
    return ((fact["number"], fact["after"]) for fact in _facts(run, "CommittedLate"))


@rule(r"^<name> asked its log for offset <n> and got <n>")
def missed(run: Run, _: re.Match[str]) -> Values:
    return ((fact["subject"], fact["wanted"], fact["got"]) for fact in _facts(run, "MessagesMissed"))


@rule(r"^<name> had read its log up to offset <n>, and found a new message at <n>")
def truncated(run: Run, _: re.Match[str]) -> Values:
    return ((fact["subject"], fact["wanted"], fact["got"]) for fact in _facts(run, "LogTruncated"))


def _period(run: Run) -> tuple[int, int]:
    """Returns the period from the first fault to the last heal, or without faults all but the load's first
    second.
    """
    if run.faults:
        return min(fault.start for fault in run.faults), max(fault.end for fault in run.faults)
    calls = list(placed_of(run).values())
    return calls[0].start + S, calls[-1].start


def _due(call: Call) -> int:
    return min(call.start, call.invoke.get("intended", call.start))


def _orders_of_period(run: Run) -> dict[str, Call]:
    start, end = _period(run)
    return {order: call for order, call in placed_of(run).items() if start <= _due(call) < end}


def _finished_at(run: Run) -> dict[str, int]:
    """When each order was confirmed or rejected. The row of a cancelled one has only its latest change."""
    shipped, times = _first_effect(run, "shipped"), {}
    for order, _, _, state, _, changed_us in (row for books in books_of(run) for row in books["orders"]):
        if state in ("confirmed", "rejected"):
            times[order] = changed_us * 1000 - epoch_ns(run)
        elif state.startswith("cancel") and order in shipped:
            times[order] = shipped[order]
    for order, call in placed_of(run).items():
        if call.outcome == "ok" and call.completion["value"] != "pending":
            times[order] = call.end
    return times


@figure("ordersFinishedPerSecond")
def finished_per_second(run: Run) -> float:
    (start, end), finished = _period(run), _finished_at(run)
    return (
        sum(start <= finished.get(order, end) < end for order in _orders_of_period(run)) * S / (end - start)
    )


def _answer_ns(run: Run) -> int:
    calls = _orders_of_period(run).values()
    return round(median(call.end - _due(call) for call in calls if call.outcome == "ok"))


def _confirm_ns(run: Run) -> int:
    finished, states = _finished_at(run), states_of(run)
    calls = _orders_of_period(run).items()
    return round(
        median(finished[order] - _due(call) for order, call in calls if states.get(order) == "confirmed")
    )


@figure("orderAnswerMs")
def answer_ms(run: Run) -> float:
    return _answer_ns(run) / 1e6


@figure("orderConfirmMs")
def confirm_ms(run: Run) -> float:
    return _confirm_ns(run) / 1e6


@rule(r"a customer had her answer after <time>, and the saga confirmed her order after <time>")
def saga_latencies(run: Run, _: re.Match[str]) -> Values:
    yield format_duration(_answer_ns(run)), format_duration(_confirm_ns(run))


@rule(r"a customer waited <time> \(the median\)")
def latency(run: Run, _: re.Match[str]) -> Values:
    yield (format_duration(_answer_ns(run)),)
