"""Grouping and reading log records. The files in `logs` are output of the real frameworks."""

import json
from pathlib import Path

import pytest

from faultlab_operator.judge.diagnosis.messages import Severity, normalize
from faultlab_operator.judge.diagnosis.records import LogRecord, read_records
from faultlab_operator.runs.diagnostics import ContainerLog, LogLine
from faultlab_operator.runs.lead import format_frame

ACCESS = '10.0.0.7 - - [31/Dec/2026:07:36:50 +0000] "GET /error HTTP/1.1" 500 265'
TRACES = {path.stem: path.read_text() for path in Path(__file__).with_name("logs").iterdir()}
TRACES["go"] = """\
2026/01/05 10:00:00 http: panic serving 10.0.0.7:4000: assignment to entry in nil map
goroutine 19 [running]:
net/http.(*conn).serve.func1()
\t/usr/local/go/src/net/http/server.go:1897 +0xbd
panic({0x821280?, 0xc000094190?})
\t/usr/local/go/src/runtime/panic.go:860 +0x13a
example.com/shop/cart.(*Store).Add(0xc000080c00)
\t/src/cart/store.go:21 +0x131
created by net/http.(*Server).Serve in goroutine 1
\t/usr/local/go/src/net/http/server.go:3285 +0x4b4
"""
TRACES["spring"] = """\
2026-01-05 10:00:00.921 ERROR 1 --- [exec-1] dispatcherServlet : Servlet.service() threw exception

java.sql.SQLTransientConnectionException: HikariPool-1 - Connection is not available
\tat com.zaxxer.hikari.pool.HikariPool.getConnection(HikariPool.java:147) ~[hikaricp.jar:na]
\tat com.acme.Orders.save(Orders.java:43) ~[classes/:na]
"""
TRACES["long message"] = TRACES["django"].replace("table: orders\n", "table: orders\nLINE 1: select\n", 1)


def read(text: str) -> list[LogRecord]:
    lines = tuple(LogLine(number, line) for number, line in enumerate(text.splitlines()))
    return read_records(ContainerLog("web-0", "app", lines=lines))


@pytest.mark.parametrize("form", ["plain", "interleaved", "json"])
@pytest.mark.parametrize(
    ("name", "exception", "location"),
    [
        ("flask", "redis.exceptions.ConnectionError", 'app/fl.py:6 in cart: return cache.get("cart")'),
        ("django", "django.db.utils.OperationalError", "app/dj.py:8 in orders"),
        ("long message", "django.db.utils.OperationalError", "app/dj.py:8 in orders"),
        ("uvicorn", "TimeoutError", "app/fa.py:4 in price"),
        ("celery", "KeyError: 17", "app/ce.py:6 in charge"),
        ("java", "java.lang.NumberFormatException", "Orders.java:3 in parse"),
        ("spring", "java.sql.SQLTransientConnectionException", "Orders.java:43 in save"),
        ("node", "Error: ENOENT", "app/server.js:1 in loadCart"),
        ("go", "http: panic serving", "cart/store.go:21 in cart.(*Store).Add"),
    ],
)
def test_a_stack_trace_is_one_record(name: str, exception: str, location: str, form: str) -> None:
    text = TRACES[name]
    if form == "interleaved":
        text = text.replace("\n", f"\n{ACCESS}\n")
    elif form == "json":
        text = json.dumps({"level": 50, "err": {"stack": text}}) + "\n"
    first, second = [record for record in read(text * 2) if record.text != ACCESS]
    assert first.message == second.message
    assert TRACES[name].strip() in first.text
    assert exception in first.message.text
    assert first.message.frame is not None
    assert location in format_frame(first.message.frame)


@pytest.mark.parametrize(
    ("line", "severity", "text"),
    [
        ("2026/01/05 10:00:00 [error] 7#7: connect() failed", "ERROR", "[error] 7#7: connect() failed"),
        ("2026-01-05 10:00:00.1 UTC [71] FATAL:  too many clients", "ERROR", "FATAL:  too many clients"),
        ("[2026-01-05 10:00:00 +0000] [7] [CRITICAL] WORKER TIMEOUT", "ERROR", "[CRITICAL] WORKER TIMEOUT"),
        ("1:S 05 Jan 2026 10:00:00.123 # MASTER timeout", "WARNING", "MASTER timeout"),
        ("E0105 10:00:00.1  1 sync.go:95] no lease", "ERROR", "no lease"),
        ('{"level":"warn","msg":"lost peer","error":"EOF"}', "WARNING", "lost peer: EOF"),
        ('{"level":"error","msg":"cut sho', "ERROR", "cut sho"),
        ('ts=1 level=error msg="no \\"db\\"" err=EOF', "ERROR", 'no "db": EOF'),
        ('{"level":"info","msg":"done","error":null}', "INFO", "done"),
        ("\x1b[31mERROR\x1b[0m pool empty", "ERROR", "ERROR pool empty"),
        ("INFO Task retry in 1s: ReadTimeout()", "WARNING", None),
        ("could not reach the cache", "WARNING", None),
        ("INFO 0 failed", "INFO", None),
        ("started with timeout=5", "INFO", None),
        (ACCESS, "INFO", None),
    ],
)
def test_a_line_is_rated_by_its_level(line: str, severity: str, text: str | None) -> None:
    (record,) = read(line)
    assert (record.message.severity, record.message.text) == (Severity[severity], text or line)


def test_ids_are_ignored_but_statuses_are_not() -> None:
    assert normalize("job ab38c4e2-7c19 of 'ann' took 1.5s") == normalize(
        "job 91ffc4e2-abcd of 'bob' took 20s"
    )
    assert normalize("stock returned 404") != normalize("stock returned 503")


def test_an_ordinary_line_does_not_hide_one_with_another_level_or_status() -> None:
    _, error = read('{"level":30,"msg":"query"}\n{"level":50,"msg":"query"}')
    assert error.message.severity is Severity.ERROR
    served, failed = read(f"{ACCESS.replace('500', '200')}\n{ACCESS}")
    assert served.pattern != failed.pattern


def test_a_cut_does_not_join_two_tracebacks() -> None:
    lines = (
        LogLine(0, "Traceback (most recent call last):"),
        LogLine(1, '  File "/app/a.py", line 1, in innocent'),
        LogLine(2, "KeyError: 1", cut_before=True),
    )
    assert read_records(ContainerLog("web-0", "app", lines=lines))[-1].message.frame is None


DOTNET = """\
fail: Microsoft.AspNetCore.Server.Kestrel[13]
      An unhandled exception was thrown by the application.
      Npgsql.NpgsqlException (0x80004005): Failed to connect
       ---> System.TimeoutException: no slot
         at Npgsql.NpgsqlConnection.Open()
         --- End of inner exception stack trace ---
         at Shop.Cart.Load(Int32 id) in /src/Cart.cs:line 3
"""
PHP = """\
NOTICE: PHP message: PHP Fatal error:  Uncaught PDOException: no slot in /app/vendor/db/Pool.php:70
Stack trace:
#0 /app/vendor/db/Pool.php(70): PDO->__construct()
#1 /app/Cart.php(3): Pool->get()
#2 {main}
  thrown in /app/vendor/db/Pool.php on line 70
"""
DOTNET_TRACE = "System.TimeoutException: no slot\n   at Shop.Cart.Load() in /src/Cart.cs:line 3"
ERRORS = {
    "java": (TRACES["java-long-message"], "SQLException: Database link failure", "Shop.java"),
    "node": (TRACES["node-crash"], "error: terminating connection", "/app/a.js"),
    "rust": (TRACES["rust"], "panic: called `Result::unwrap()`", "main.rs"),
    "tracing": ('{"level":"ERROR","fields":{"message":"no slot"}}', "no slot", None),
    "dotnet": (DOTNET, "TimeoutException: no slot", "/src/Cart.cs"),
    "dotnet crash": (f"Unhandled exception. {DOTNET_TRACE}", "no slot", "/src/Cart.cs"),
    "dotnet warning": ("warn: Shop.Cart[0]\n      no slot", "no slot", None),
    "dotnet json": ('{"LogLevel":"Error","Message":"no slot"}', "no slot", None),
    "serilog": (json.dumps({"@l": "Error", "@mt": "Failed", "@x": DOTNET_TRACE}), "no slot", "/src/Cart.cs"),
    "php": (PHP, "PDOException: no slot", "/app/Cart.php"),
    "monolog": ('{"message":"no slot","level":400,"level_name":"ERROR"}', "no slot", None),
    "ecs": ('{"log":{"level":"ERROR"},"message":"no slot"}', "no slot", None),
    "loguru": ('{"record":{"level":{"name":"ERROR"},"message":"no slot"}}', "no slot", None),
    "go": ("2026/01/01 00:00:11 get stock: context deadline exceeded", "get stock", None),
    "gitea": ("2026/01/01 00:00:11 auth/oauth2.go:12:userIDFromToken() [E] no slot", "no slot", None),
}


@pytest.mark.parametrize("name", ERRORS)
def test_the_usual_error_of_each_runtime_is_one_record(name: str) -> None:
    log, text, file = ERRORS[name]
    records = read(f"{log}\n{log}")
    first, second = [record.message for record in records if record.message.severity > Severity.INFO]
    assert first == second
    assert text in first.text
    assert not first.text.startswith("{")
    assert (first.frame and first.frame.file) == file
