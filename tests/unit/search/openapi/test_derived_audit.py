"""The audit that a trial derives recognizes each object, waits for its work, and claims nothing else."""

import contextlib
from collections import Counter

import pytest

from faultlab.contract.audits import TIMEOUT_VARIABLE, UndecidedError
from faultlab.load import api_audit
from faultlab.load.api_calls import Api, Client
from faultlab_search.openapi import trial as trial_module
from faultlab_search.openapi.service import Service

from tests.support.sentences import assert_mentions
from tests.unit.search.openapi.notes import ID, TEXT, Notes, run_trial, serve, taking

TITLE = {"title": TEXT}
QUANTITY = {"quantity": {"type": "integer"}}
PRODUCT = {"product": {"type": "string", "example": "tea"}}


class Clock:
    """Advances only while the audit sleeps."""

    now_s = 0.0

    def monotonic(self):
        return self.now_s

    def sleep(self, seconds):
        self.now_s += 10 * seconds


@pytest.fixture(autouse=True)
def clock(monkeypatch):
    clock = Clock()
    monkeypatch.setattr(api_audit, "time", clock)
    monkeypatch.setenv(TIMEOUT_VARIABLE, "0")
    monkeypatch.setenv("no_proxy", "*")
    return clock


class Load:
    """Sends the audited create of a trial."""

    def __init__(self, client, trial):
        (self.call,) = [call for call in trial.calls if call.audit]
        self.api = Api(trial.calls, {})
        self._host = str(client.base_url)
        self._client = Client(Service(client, {}).request, trial.calls, {})
        self._client.acknowledged = self.api.acknowledged

    def create(self, count):
        """Sends creates, and dates them a tenth of a second apart."""
        for _ in range(count):
            self._client.send(self.call)
            self.api.acknowledged[-1].acknowledged_s = len(self.api.acknowledged) / 10

    def find_lost(self):
        return self.api.find_lost(self._host)

    def find_unsettled(self, redelivery_s=600):
        assert self.find_lost() == []
        return self.api.find_unsettled(redelivery_s)


@contextlib.contextmanager
def load_on(api, fields=TITLE):
    api.paths["/notes"]["post"] = taking(**fields)
    trial = run_trial(api)
    api.notes.clear()
    api.next_id = 1
    with serve(api) as client:
        yield Load(client, trial)


@pytest.mark.slow
@pytest.mark.parametrize("fields", [TITLE, QUANTITY, PRODUCT])
def test_objects_whose_ids_were_used_again_are_lost(fields):
    api = Notes()
    with load_on(api, fields) as load:
        load.create(20)
        assert load.find_lost() == []
        api.notes.clear()
        api.next_id = 1
        load.create(20)
        assert len(load.find_lost()) == 20


@pytest.mark.slow
@pytest.mark.parametrize("missing", [None, {}, {"error": "no such note"}])
def test_objects_are_lost_if_their_read_succeeds_without_them(missing):
    api = Notes()
    api.read = lambda key: (200, api.notes.get(key, missing))
    with load_on(api, QUANTITY) as load:
        load.create(20)
        api.notes.clear()
        assert len(load.find_lost()) == 20


def test_creates_that_answer_201_without_an_id_are_lost():
    api = Notes()
    with load_on(api) as load:
        load.create(20)
        api.create = lambda body: (201, body | {"id": None})
        load.create(20)
        assert load.find_lost() == ["POST /notes, which answered 201 without an id"] * 20


def test_another_response_without_an_id_decides_nothing():
    api = Notes()
    with load_on(api) as load:
        api.create = lambda _: (200, {"error": "try again"})
        load.create(1)
        with pytest.raises(UndecidedError, match="200 without an id"):
            load.find_lost()


def test_an_idempotent_create_loses_nothing():
    """Such as a job that is not queued again while the same one is waiting."""
    api = Notes()
    with load_on(api, QUANTITY) as load:
        load.create(3)
        api.create = lambda _: (201, api.notes["3"])
        load.create(3)
        assert load.find_lost() == []


def test_a_file_that_does_not_say_how_to_recognize_an_object_decides_nothing():
    api = Notes()
    with load_on(api, QUANTITY) as load:
        load.call = load.call._replace(shows="")
        load.create(1)
        api.read = lambda _: (200, {})
        with pytest.raises(UndecidedError, match="could not be recognized"):
            load.find_lost()


@pytest.mark.slow
@pytest.mark.parametrize("read", [lambda _: (200, {"quantity": 0}), lambda key: (200, {"id": key})])
def test_objects_that_cannot_be_told_apart_get_no_audit(read):
    api = Notes()
    api.paths["/notes"]["post"] = taking(**QUANTITY)
    api.read = read
    trial = run_trial(api)
    assert not any(call.audit for call in trial.calls)
    text = "\n".join(trial.describe())
    assert_mentions(text, "No audit for POST /notes", "apart")
    assert "reads back" not in text


class Jobs(Notes):
    """Each note has the fields of `first` until its second read, and then those that `work` returns."""

    def __init__(self, first=None, last=None):
        super().__init__()
        self.first = first or {"status": "pending", "result": None}
        self.work = lambda _: last or {"status": "done", "result": 7}
        self._reads = Counter()

    def create(self, body):
        self._reads[str(self.next_id)] = 0
        return 202, super().create(body | self.first)[1]

    def read(self, key):
        self._reads[key] += 1
        if key in self.notes and self._reads[key] > 1:
            self.notes[key] |= self.work(int(key))
        return super().read(key)


STORED = {"id": True, "title": True}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("first", "last", "states"),
    [
        (None, None, [{"status": "pending"}, {"status": "done"}]),
        ({"done": False}, {"done": True}, [STORED, STORED | {"done": True}]),
        ({"url": None, "error": None}, {"url": "/7.png"}, [STORED, STORED | {"url": True}]),
        ({"status": "pending"}, {"status": "pending"}, ()),
        ({"seen": "12:00", "views": 0, "tag": None}, {"seen": "12:01", "views": 1}, ()),
    ],
)
def test_the_trial_learns_the_states_of_a_job(first, last, states):
    trial = run_trial(Jobs(first, last))
    assert [call.states for call in trial.calls if call.audit] == [states]
    assert ("must reach" in "\n".join(trial.describe())) == bool(states)
    assert trial.list_unseen_jobs() == ([] if states else ["POST /notes"])


@pytest.mark.slow
def test_a_job_that_stays_in_any_state_on_its_way_is_unfinished(monkeypatch, clock):
    monkeypatch.setattr(trial_module, "time", clock)
    monkeypatch.setattr(trial_module, "WATCH_S", 15)
    monkeypatch.setattr(trial_module, "WATCH_INTERVAL_S", 0.1)
    monkeypatch.setattr(trial_module, "WORKER_WAIT_S", 5)
    monkeypatch.setenv(TIMEOUT_VARIABLE, "20")
    api = Jobs()
    api.work = lambda _: {"status": "brewing" if clock.now_s < 12 else "served"}
    with load_on(api) as load:
        assert [state["status"] for state in load.call.states] == ["pending", "brewing", "served"]
        api.work = lambda key: {"status": "brewing" if key == 1 else "served"}
        load.create(30)
        assert load.find_unsettled(redelivery_s=20) == ["/notes/1 {'status': 'brewing'}"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("first", "last", "work", "broken"),
    [
        (None, None, lambda _: {}, 30),
        (None, None, lambda key: {"status": "done"} if key % 2 else {}, 15),
        (None, None, lambda _: {"status": "failed"}, 20),
        (None, None, lambda key: {"status": "done" if key % 2 else "kaputt"}, 10),
        (None, None, lambda key: {"status": "done" if key > 9 else "kaputt"}, 0),
        ({"url": None}, {"url": "/7.png"}, lambda _: {}, 30),
        ({"url": None}, {"url": "/7.png"}, lambda _: {"why": "no database"}, 20),
        ({"url": None}, {"url": "/7.png"}, lambda key: {"url": "/8.png"} if key > 9 else {"why": "down"}, 0),
    ],
)
def test_every_job_must_end_and_those_after_the_recovery_as_in_the_trial(
    monkeypatch, first, last, work, broken
):
    monkeypatch.setenv(TIMEOUT_VARIABLE, "20")
    api = Jobs(first, last)
    with load_on(api) as load:
        api.work = work
        load.create(30)
        assert len(load.find_unsettled()) == broken


@pytest.mark.slow
def test_a_rare_other_end_after_the_recovery_decides_nothing(monkeypatch):
    monkeypatch.setenv(TIMEOUT_VARIABLE, "20")
    api = Jobs()
    with load_on(api) as load:
        api.work = lambda key: {"status": "declined" if key == 9 else "done"}
        load.create(10)
        with pytest.raises(UndecidedError, match="declined"):
            load.find_unsettled()


class Accepting(Notes):
    """Answers a create with `status`, further fields and headers, and stores the note at once."""

    def __init__(self, status=202, fields=(), *headers, paths=None):
        super().__init__()
        self.accept = lambda note: (status, note | dict(fields), *headers)
        self.paths.update(paths or {})
        self._polled = set()

    def create(self, body):
        return self.accept(super().create(body)[1])

    def answer(self, method, path, body, credential):
        if not path.endswith("/status"):
            return super().answer(method, path, body, credential)
        state = "done" if path in self._polled else "pending"
        self._polled.add(path)
        return 200, {"state": state}


OWN_STATUS = {"/notes/{note_id}/status": {**ID, "get": {}}}
NO_READ = {"/notes/{note_id}": {}}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("api", "is_unseen"),
    [
        (Accepting(), False),
        (Accepting(201, paths=NO_READ), False),
        (Accepting(paths=NO_READ), True),
        (Accepting(paths=OWN_STATUS), True),
        (Accepting(201, paths=OWN_STATUS), True),
        (Accepting(201, paths=OWN_STATUS | NO_READ), True),
        (Accepting(202, {"task": 17}), True),
        (Accepting(202, {}, ("Location", "/tasks/17")), True),
    ],
)
def test_a_job_whose_end_the_audit_cannot_see_is_reported(api, is_unseen):
    trial = run_trial(api)
    assert trial.list_unseen_jobs() == (["POST /notes"] if is_unseen else [])
    assert ("cannot see" in "\n".join(trial.describe())) == is_unseen


@pytest.mark.slow
def test_an_object_that_was_missing_only_early_in_a_slow_audit_is_not_lost(monkeypatch, clock):
    monkeypatch.setenv(TIMEOUT_VARIABLE, "20")
    api = Notes()
    with load_on(api) as load:
        load.create(2)
        read = api.read
        asked = []

        def read_slowly(key):
            asked.append(key)
            if len(asked) == 1:
                return 404, {}
            clock.now_s += 30
            return read(key)

        api.read = read_slowly
        with pytest.raises(UndecidedError):
            load.find_lost()
        api.read = lambda _: (404, {})
        assert len(load.find_lost()) == 2


def test_a_backlog_passes_once_it_has_drained_and_decides_nothing_until_then(monkeypatch, clock):
    monkeypatch.setenv(TIMEOUT_VARIABLE, "20")
    api = Jobs()
    with load_on(api) as load:
        api.work = lambda key: {"status": "done"} if 5 * key <= clock.now_s else {}
        load.create(7)
        with pytest.raises(UndecidedError, match="after 20 s, and the backlog was still draining"):
            load.find_unsettled()
        assert load.find_unsettled() == []


@pytest.mark.slow
def test_work_that_was_overtaken_fails_only_after_the_time_for_a_redelivery(monkeypatch):
    monkeypatch.setenv(TIMEOUT_VARIABLE, "20")
    api = Jobs()
    with load_on(api) as load:
        api.work = lambda key: {"status": "done"} if key > 10 else {}
        load.create(31)
        with pytest.raises(UndecidedError, match="may yet redeliver"):
            load.find_unsettled()
        assert len(load.find_unsettled(redelivery_s=20)) == 10


class Threads(Notes):
    """A note lists its comments, each of which embeds the note. A comment is stored `copies` times."""

    copies = 1

    def answer(self, method, path, body, credential):
        status, content = super().answer(method, path, body, credential)
        if path.endswith("/comments") and status == 201:
            note = self.notes[path.split("/")[2]]
            comment = {**body, "note": {"title": note["title"]}}
            note["comments"] = note.get("comments", []) + [comment] * self.copies
        return status, content


@pytest.mark.parametrize(("copies", "duplicates"), [(1, 0), (2, 3)])
def test_a_create_that_is_stored_twice_is_found_in_the_list_of_its_parent(copies, duplicates):
    api = Threads()
    trial = run_trial(api)
    creates = [call for call in trial.calls if call.listed_by]
    assert [call.listed_by for call in creates] == ["GET /notes", "GET /notes/{note_id}"]
    api.copies = copies
    audit = Api(trial.calls, {})
    with serve(api) as http:
        client = Client(Service(http, {}).request, trial.calls, {})
        client.listed = audit.listed
        for _ in range(3):
            client.send(creates[1])
        assert len(audit.find_duplicates(str(http.base_url))) == duplicates
        for status in (302, 401, 404, 429, 503):
            api.answers["GET /notes"] = (status, {})
            with pytest.raises(UndecidedError, match=f"GET /notes answered {status}"):
                audit.find_duplicates(str(http.base_url))


@pytest.mark.parametrize(
    ("page", "copies", "duplicates"), [(slice(-2, None), 1, 0), (slice(-2, None), 2, 4), (slice(2), 1, None)]
)
def test_a_list_of_one_page_decides_only_if_it_has_shown_every_create(page, copies, duplicates):
    api = Notes()
    calls = {call.name: call for call in run_trial(api).calls}
    audit = Api(list(calls.values()), {})
    with serve(api) as http:
        client = Client(Service(http, {}).request, audit.calls, {})
        client.listed = audit.listed
        client.listings = audit.listings
        for _ in range(4):
            client.send(calls["POST /notes"])
            api.answers["GET /notes"] = 200, list(api.notes.values())[page][-1:] * copies
            client.send(calls["GET /notes"])
        if duplicates is None:
            with pytest.raises(UndecidedError, match="never listed 4"):
                audit.find_duplicates(str(http.base_url))
        else:
            assert len(audit.find_duplicates(str(http.base_url))) == duplicates


def test_an_object_is_audited_whatever_its_fields_are_called():
    api = Notes()
    api.create = lambda body: Notes.create(api, body | {"expires_at": "2100-01-01"})
    assert [call.name for call in run_trial(api).calls if call.audit] == ["POST /notes"]


def test_what_the_trial_does_to_an_object_is_no_job():
    api = Threads()
    api.create = lambda body: Notes.create(api, body | {"comments": [], "tag": None})
    assert not any(call.states for call in run_trial(api).calls)


def test_a_create_that_is_always_listed_twice_has_no_audit_of_duplicates():
    api = Threads()
    api.copies = 2
    assert [call.name for call in run_trial(api).calls if call.listed_by] == ["POST /notes"]


class Upserts(Notes):
    """Creates notes only by PUT."""

    def __init__(self):
        super().__init__()
        self.notes.clear()
        self.paths.pop("/notes")

    def answer(self, method, path, body, credential):
        if method == "PUT":
            self.notes[path.rpartition("/")[2]] = body
        return super().answer(method, path, body, credential)


def test_a_put_to_a_new_name_is_an_audited_create_in_an_isolated_copy_only():
    api = Upserts()
    run_trial(api)
    assert api.list_writes() == []
    trial = run_trial(api, is_isolated=True)
    with serve(api) as client:
        load = Load(client, trial)
        load.create(4)
        lost, _ = api.notes.popitem()
        assert load.find_lost() == [f"/notes/{lost}"]


def test_a_put_has_no_audit_if_a_read_echoes_any_name():
    api = Upserts()
    api.read = lambda key: (200, {"name": key})
    (call,) = [call for call in run_trial(api, is_isolated=True).calls if call.name.startswith("PUT")]
    assert call.audit is None
