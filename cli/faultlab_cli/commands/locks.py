"""`faultlab lock`: a command under a distributed lock."""

from typing import Annotated

import typer

DEFAULT_CONFLICT_EXIT_CODE = 1


def lock(
    name: Annotated[str, typer.Argument(metavar="KEY", help="The lock's name.")],
    command: Annotated[
        list[str], typer.Argument(metavar="-- COMMAND...", help="The command to run while the lock is held.")
    ],
    backend: Annotated[
        str,
        typer.Option(
            "--backend",
            "-b",
            envvar="FAULTLAB_LOCK_BACKEND",
            help="redis://HOST, redlock://A,B,C, etcd://HOST or raft://HOST, each with an optional :PORT. "
            "USER:PASSWORD@ may precede the hosts, and a Redis database number may follow them (/2).",
        ),
    ],
    lease: Annotated[
        str, typer.Option("--lease", help="The lease time; the lease is renewed while the command runs.")
    ] = "10s",
    nonblock: Annotated[
        bool, typer.Option("--nonblock", "-n", help="Fail immediately if the lock is already held.")
    ] = False,
    wait: Annotated[
        str | None,
        typer.Option("--wait", "-w", help="How long to wait for the lock (default: forever)."),
    ] = None,
    at_most: Annotated[
        str | None,
        typer.Option("--at-most", help="Stop the command after it has held the lock this long."),
    ] = None,
    conflict_exit_code: Annotated[
        int,
        typer.Option(
            "--conflict-exit-code", "-E", min=0, max=255, help="Exit code if the lock is busy, with -n or -w."
        ),
    ] = DEFAULT_CONFLICT_EXIT_CODE,
) -> None:
    """Run a command while holding a distributed lock, and stop it if the lock is lost.

    The lock is held until the command and every process that it started have ended. This needs Linux.

    Exits as flock does: with the command's own code, 1 (or -E) if the lock was not free in time, 69 if
    the backend or the command cannot be used; and 75 if the lock was lost and the command was
    stopped. The command finds the fencing token, where the backend has one, in FAULTLAB_LOCK_TOKEN.

    The backend cannot be used if it is silent for 5 s, or if the lock's name is a key that holds data, which
    is left untouched. A Redis string with an expiry looks like another client's lock, so it is waited for.
    """
    from faultlab_cli.lock.runner import run_locked

    raise typer.Exit(
        run_locked(
            backend,
            name,
            command,
            lease=lease,
            wait="0s" if nonblock else wait,
            at_most=at_most,
            conflict_code=conflict_exit_code,
        )
    )
