"""The recount dates damage by itself, and objects to a summary that blames another fault."""

import json
import random
from pathlib import Path

import msgspec
import pytest

from faultlab.contract.run import FaultRecord
from faultlab.contract.summary import Damage
from faultlab.history.events import Event
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.summary.blame import Suspect, assign_blame

from tests.e2e.recount import discrepancies
from tests.e2e.recount.blame import blame_problems, suspects
from tests.e2e.recount.files import Fault, Json, Run
from tests.unit.operator.judge.sample import MS, SPEC, START, S, at
from tests.unit.operator.judge.short_run import judged, short_run

WINDOWS = {"first": (2 * S, 5 * S), "second": (10 * S, 13 * S), "third": (20 * S, 23 * S)}


def store_verdict(folder: Path, check: str, *damaged_at_s: float, also: tuple[str, ...] = ()) -> Json:
    """Judges a run in which, at each given time, a key is written and then read as empty.

    The key is empty in the end too.
    """
    made = short_run()
    made.history.clear()
    for number, second in enumerate(damaged_at_s):
        for f, value, time in (("write", "1", second), ("read", None, second + 0.01), ("read", None, 30)):
            if check == "freshReads" and time == 30:
                value = "1"
            call = Event(number, "invoke", f, f"k{number}", value, round(time * S), member="demo-0")
            made.history += [call, msgspec.structs.replace(call, type="ok", time=call.time + MS)]
    faults = [
        FaultRecord(name, "DiskFault", at(start), at(start), at(end), at(end), does="slows a disk")
        for name, (start, end) in WINDOWS.items()
    ]
    made.change(faults=tuple(faults), spec={**SPEC, "expect": [{"check": name} for name in (check, *also)]})
    verdict: Json = msgspec.to_builtins(judged(made, folder))
    return verdict


def objections(folder: Path, verdict: Json, *blamed: str) -> list[str]:
    """Returns the recount's objections to a summary that blames these faults and describes all."""
    cause = "".join(f"At {start / S:.1f} s it began. " for start, _ in WINDOWS.values())
    return blame_problems(Run(folder, blamed), verdict | {"lesson": {"cause": cause}})


@pytest.mark.parametrize("check", ["acknowledgedWritesKept", "freshReads"])
def test_only_the_fault_with_most_of_the_damage_may_be_blamed(check: str, tmp_path: Path) -> None:
    verdict = store_verdict(tmp_path, check, 3, 4, 11)
    assert verdict["lesson"]["blamed"] == ("first",)
    assert discrepancies(tmp_path, verdict) == []
    for wrong in (["second"], ["third"], ["first", "second"], []):
        assert "[['first']]" in objections(tmp_path, verdict, *wrong)[0]


def test_the_number_of_suspects_is_exact_and_each_is_described(tmp_path: Path) -> None:
    verdict = store_verdict(tmp_path, "freshReads", 3, 11)
    summary = verdict["lesson"]
    assert discrepancies(tmp_path, verdict) == []
    for old, new, objection in (("of 2 faults", "of 3 faults", "[('2',)]"), ("At 10.0", "At 20.0", "second")):
        changed = verdict | {"lesson": summary | {"cause": summary["cause"].replace(old, new)}}
        assert objection in discrepancies(tmp_path, changed)[0]


def test_an_early_first_proof_does_not_outweigh_the_stale_reads_of_a_fault(tmp_path: Path) -> None:
    verdict = store_verdict(tmp_path, "freshReads", 0.5, 3, 4, also=("linearizable",))
    assert all(check["damage"] for check in verdict["checks"][:2])
    assert verdict["lesson"]["blamed"] == ("first",)
    assert discrepancies(tmp_path, verdict) == []
    assert objections(tmp_path, verdict)


def test_damage_that_the_recount_cannot_date_may_outweigh_what_it_can(tmp_path: Path) -> None:
    verdict = store_verdict(tmp_path, "freshReads", 3)
    stale = verdict["checks"][0]
    other = stale | {"check": "countedOnce"}
    assert objections(tmp_path, verdict | {"checks": [stale, other]}, "third") == []
    assert objections(tmp_path, verdict | {"checks": [stale, stale, other]}, "third")


def shop_verdict(folder: Path, *placed_at_s: float, second_hits: str = "shop-payments-0") -> Json:
    """Judges a run in which each order is reserved 10 ms after it was placed, and stays pending."""
    history, rows, ledger = [], [], []
    for number, second in enumerate(placed_at_s):
        order, time = f"o{number}", round(second * S)
        call = {"process": 0, "f": "order", "key": "c", "value": {"order": order, "item": "mug", "units": 1}}
        history += [call | {"type": kind, "time": time} for kind in ("invoke", "info")]
        rows.append([order, "mug", 1, "pending", (START + time) // 1000, (START + time) // 1000])
        ledger.append([order, "reserved", 1, 8, (START + time + 10 * MS) // 1000])
    audit = {"process": 0, "f": "read", "key": "c", "value": None, "time": 30 * S}
    history += [
        audit | {"type": "invoke"},
        audit | {"type": "ok", "value": {"orders": rows, "ledger": ledger}},
    ]
    events = [
        {"type": kind, "subject": name, "timeNs": time, "wallTime": at(time), "detail": hits}
        for (name, (start, end)), hits in zip(WINDOWS.items(), ("", second_hits, ""), strict=True)
        for kind, time in (("Injected", start), ("MemberHit", start), ("Healed", end))
    ]
    for name, lines in (("history", history), ("events", events)):
        (folder / f"{name}.ndjson").write_text("\n".join(map(json.dumps, lines)))
    return {"verdict": "Fail", "checks": [{"check": "ordersFinished", "damage": {"size": len(rows)}}]}


def test_orders_that_broke_in_one_fault_are_not_blamed_on_the_next(tmp_path: Path) -> None:
    verdict = shop_verdict(tmp_path, 3, 3.5, 4, 11)
    assert objections(tmp_path, verdict, "first") == []
    assert objections(tmp_path, verdict, "second")
    assert objections(tmp_path, verdict, "first", "second")


def test_an_order_can_break_after_its_last_trace(tmp_path: Path) -> None:
    assert objections(tmp_path, shop_verdict(tmp_path, 8.5), "second") == []
    assert objections(tmp_path, shop_verdict(tmp_path, 7.5), "second")
    assert objections(tmp_path, shop_verdict(tmp_path, 3, second_hits="shop-broker-0"), "second") == []


@pytest.mark.parametrize("seed", range(4))
def test_the_lab_and_the_recount_have_the_same_suspects_at_any_time(seed: int) -> None:
    chance = random.Random(seed)
    for _ in range(500):
        starts = sorted(chance.randrange(40) * S // 4 for _ in range(chance.randint(1, 4)))
        windows = [Window(start, start + chance.randrange(12) * S // 4) for start in starts]
        time, is_lost = chance.randrange(-8, 70) * S // 4, chance.random() < 0.5
        damage = Damage(1, "count", "", (time,), may_precede_fault=is_lost)
        blamed = assign_blame(
            [damage], [Suspect(str(n), window, "") for n, window in enumerate(windows)]
        ).faults
        faults = [Fault(window.start_ns, window.end_ns, {"subject": n}) for n, window in enumerate(windows)]
        assert suspects(faults, time, is_lost_write=is_lost) == set(blamed), (windows, time)
