"""Runs a kubeconfig's credential plugin (`user.exec`) by client-go's ExecCredential protocol."""

import base64
import contextlib
import json
import os
import subprocess
import threading
from pathlib import Path
from typing import Any, Final

from faultlab_kube.errors import CredentialsError

Document = dict[str, Any]

MAX_OUTPUT_BYTES: Final = 2**20
_QUOTED_BYTES: Final = 500
"""The number of trailing bytes of a failed plugin's standard error to quote."""
_EXTENSION: Final = "client.authentication.k8s.io/exec"
_CLUSTER_FIELDS: Final = (
    "server",
    "tls-server-name",
    "insecure-skip-tls-verify",
    "certificate-authority-data",
    "proxy-url",
    "disable-compression",
)


def run_plugin(config: Document, cluster: Document) -> bytes:
    """Runs the plugin and returns its standard output. Raises CredentialsError if it cannot start or fails.

    There is no timeout, because the plugin may be waiting for the user to log in.
    """
    command = config["command"]
    spec: Document = {"interactive": _is_interactive(config)}
    if config.get("provideClusterInfo"):
        spec["cluster"] = _build_cluster_info(cluster)
    version = config.get("apiVersion") or "client.authentication.k8s.io/v1"
    request = json.dumps({"apiVersion": version, "kind": "ExecCredential", "spec": spec})
    variables = {variable["name"]: variable.get("value") or "" for variable in config.get("env") or []}
    try:
        return _run(
            [command, *(config.get("args") or [])],
            os.environ | variables | {"KUBERNETES_EXEC_INFO": request},
            interactive=spec["interactive"],
        )
    except OSError as error:
        hint = " ".join((config.get("installHint") or "").split())
        raise CredentialsError(f"{command}: {error.strerror}" + (f". {hint}" if hint else "")) from error
    except ValueError as error:
        raise CredentialsError(f"cannot start {command}: {error}") from error


def _is_interactive(config: Document) -> bool:
    """Returns whether the plugin may use the terminal.

    Raises CredentialsError if the plugin requires a terminal and stdin is not one.
    """
    mode = config.get("interactiveMode")
    if mode == "Always" and not os.isatty(0):
        raise CredentialsError(
            f"{config['command']} has interactiveMode: Always, but standard input is not a terminal"
        )
    return mode != "Never" and os.isatty(0)


def _build_cluster_info(cluster: Document) -> Document:
    """Returns the cluster's details for the plugin, with the CA file's content inlined."""
    info = {field: cluster[field] for field in _CLUSTER_FIELDS if cluster.get(field)}
    if "certificate-authority-data" not in info and (file := cluster.get("certificate-authority")):
        try:
            info["certificate-authority-data"] = base64.b64encode(Path(file).read_bytes()).decode()
        except OSError as error:
            raise CredentialsError(f"{file}: {error.strerror}") from error
    extensions = {entry.get("name"): entry.get("extension") for entry in cluster.get("extensions") or ()}
    return {**info, "config": extensions.get(_EXTENSION)}


def _run(command: list[str], environment: dict[str, str], *, interactive: bool) -> bytes:
    """Runs the plugin's command, and returns its standard output. Raises CredentialsError if it fails."""
    tail = bytearray()
    read_end, write_end = os.pipe()
    relay = threading.Thread(target=_relay_stderr, args=(read_end, tail), name="plugin-stderr", daemon=True)
    relay.start()
    try:
        # Piped input is meant for us (`apply -f -`), so the plugin must not consume it.
        stdin = None if interactive else subprocess.DEVNULL
        plugin = subprocess.Popen(
            command, env=environment, stdin=stdin, stdout=subprocess.PIPE, stderr=write_end
        )
    finally:
        os.close(write_end)
    with plugin:
        assert plugin.stdout is not None
        try:
            output = plugin.stdout.read(MAX_OUTPUT_BYTES + 1)
            if len(output) > MAX_OUTPUT_BYTES:
                raise CredentialsError(f"{command[0]} printed more than {MAX_OUTPUT_BYTES >> 20} MiB")
            plugin.wait()
        finally:
            plugin.kill()
    # A browser that the plugin opened may keep the pipe open long after the plugin has exited.
    relay.join(timeout=2)
    if plugin.returncode:
        message = " ".join(tail.decode(errors="replace").split()) or "it printed no message"
        raise CredentialsError(f"{command[0]} exited with {plugin.returncode}: {message}")
    return output


def _relay_stderr(descriptor: int, tail: bytearray) -> None:
    """Copies the plugin's standard error to ours as it arrives, and keeps its last bytes in `tail`.

    The user needs a login URL or a prompt while the plugin waits.
    """
    with open(descriptor, "rb", buffering=0) as stream:
        while chunk := stream.read(4096):
            tail[:] = (tail + chunk)[-_QUOTED_BYTES:]
            with contextlib.suppress(OSError):
                os.write(2, chunk)
