"""Measures how much of an API a generated load covers, and whether its audit raises a false alarm.

    python benchmarks/openapi.py 3000 --header "Authorization: Basic ..." --fresh-port 3001

It writes to the application on that loopback port, so start a disposable one, in a network namespace that has
only loopback. No fault is injected, so every failed audit is a false alarm.
"""

import argparse
import csv
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import httpx

from faultlab_search.openapi.generator import parse_headers
from faultlab_search.openapi.locustfile import name_variables, render_locustfile, save_locustfile
from faultlab_search.openapi.service import Service
from faultlab_search.openapi.trial import Trial

REPORT = """
@events.quitting.add_listener
def report_audit(environment, **_):
    acknowledged_creates_are_readable(environment)
    print(f"The audit passed on {len(API.acknowledged)} creates.")

events.test_stop.remove_listener(acknowledged_creates_are_readable)
"""
"""Is appended to the generated file, because Locust says nothing about a listener that succeeds."""


def run_trial(port: int, path: str | None, headers: dict[str, str]) -> Trial:
    """Tries the application's operations, and prints the coverage."""
    with httpx.Client(base_url=f"http://127.0.0.1:{port}", trust_env=False) as client:
        service = Service(client, headers)
        started = time.monotonic()
        document = service.fetch_document(path) if path else service.find_document()
        if document is None:
            sys.exit("found no document: name its path with --openapi")
        trial = Trial(document, headers, allows_writes=True)
        trial.run(service)
    print(*trial.describe(), sep="\n")
    seconds = time.monotonic() - started
    print(f"{len(trial.succeeded)} of {len(document.operations)} operations got a 2xx, in {seconds:.0f} s.")
    return trial


def run_load(trial: Trial, port: int, headers: dict[str, str], seconds: int) -> None:
    """Runs the generated file with four users, and prints its failed requests and the audit's result."""
    text = render_locustfile(trial.calls, trial.login, headers)
    if any(call.audit for call in trial.calls):
        text += REPORT
    variables = {variable: headers[name] for name, variable in name_variables(headers).items()}
    with tempfile.TemporaryDirectory() as folder:
        save_locustfile(text, Path(folder))
        options = f"--headless -u 4 -r 4 -t {seconds} --csv load --only-summary -H http://127.0.0.1:{port}"
        command = [sys.executable, "-m", "locust", *options.split()]
        result = subprocess.run(
            command, cwd=folder, env=os.environ | variables, capture_output=True, text=True, check=False
        )
        for row in csv.DictReader(Path(folder, "load_failures.csv").read_text().splitlines()):
            print(f"{row['Occurrences']} times {row['Method']} {row['Name']}: {row['Error']}")
        *_, total = csv.DictReader(Path(folder, "load_stats.csv").read_text().splitlines())
    print(f"{total['Failure Count']} of {total['Request Count']} requests failed.")
    print(result.stdout or result.stderr)


def main() -> None:
    """Runs the trial, and then the load."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("port", type=int)
    parser.add_argument("--openapi", help="the document's path, if it is not a usual one")
    parser.add_argument("--header", action="append", default=[])
    parser.add_argument("--fresh-port", type=int, help="an empty instance, on which the load runs too")
    parser.add_argument("--seconds", type=int, default=30)
    arguments = parser.parse_args()
    headers = parse_headers(arguments.header)
    trial = run_trial(arguments.port, arguments.openapi, headers)
    for port in filter(None, (arguments.port, arguments.fresh_port)):
        run_load(trial, port, headers, arguments.seconds)


if __name__ == "__main__":
    main()
