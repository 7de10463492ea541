"""Points Kubernetes clients at a test's world, and away from the user's own cluster.

Setting KUBECONFIG is not enough. The Python clients read it once, when they are imported, which for most
tests is during collection; and inside a pod, kopf and client-go prefer the pod's service account.
"""

import gc
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from faultlab_pytest.errors import FaultlabError

_LIBRARIES = ("kubernetes", "kubernetes.aio", "kubernetes_asyncio")
_LOCATION = "KUBE_CONFIG_DEFAULT_LOCATION"
_OVERRIDING_VARIABLES = ("KUBERNETES_SERVICE_", "KUBERNETES_MASTER", "HELM_KUBE", "HELM_NAMESPACE")
"""Prefixes of variables that outrank KUBECONFIG for some client."""
_harmless_servers = {"http://localhost"}
"""The libraries' placeholder, and the servers of all worlds so far."""


@contextmanager
def redirect_clients(kubeconfig: Path, server: str) -> Iterator[None]:
    """Makes every client that loads the default configuration get this kubeconfig, during the block.

    `server` is the kubeconfig's. Raises FaultlabError if a client for another cluster already exists.
    """
    _harmless_servers.add(server)
    if foreign := _find_foreign_servers():
        raise FaultlabError(
            f"a Kubernetes client for {', '.join(sorted(foreign))} was created before this world started, "
            "and the test could change that cluster through it: create clients inside tests or handlers"
        )
    user_kubeconfig = os.environ.get("KUBECONFIG", "~/.kube/config")
    saved = {slot: getattr(*slot) for slot in _find_cached_settings()}
    with pytest.MonkeyPatch.context() as patch:
        _redirect_environment(patch, kubeconfig)
        try:
            for owner, name in saved:
                setattr(owner, name, str(kubeconfig) if name == _LOCATION else None)
            if library := sys.modules.get("kubernetes.config"):
                library.load_kube_config(str(kubeconfig))  # For code that has logged in at import.
            yield
        finally:
            # Libraries that were imported meanwhile must forget this world as well.
            for owner, name in _find_cached_settings():
                setattr(owner, name, saved.get((owner, name), user_kubeconfig if name == _LOCATION else None))


def _redirect_environment(patch: pytest.MonkeyPatch, kubeconfig: Path) -> None:
    """Points KUBECONFIG and kubectl's cache at the test's world, removes overriding variables, and exempts
    127.0.0.1 from proxies.
    """
    for name in [name for name in os.environ if name.startswith(_OVERRIDING_VARIABLES)]:
        patch.delenv(name)
    patch.setenv("KUBECONFIG", str(kubeconfig))
    patch.setenv("KUBECACHEDIR", str(kubeconfig.with_name("cache")))  # kubectl would fill ~/.kube/cache.
    if any(name.lower() in ("https_proxy", "http_proxy", "all_proxy") for name in os.environ):
        direct = os.environ.get("no_proxy") or os.environ.get("NO_PROXY")
        if direct != "*":
            for name in ("no_proxy", "NO_PROXY"):
                patch.setenv(name, f"{direct},127.0.0.1" if direct else "127.0.0.1")


def _find_cached_settings() -> Iterator[tuple[Any, str]]:
    """Yields each attribute in which a client library remembers a cluster, as an object and a name."""
    for library in _LIBRARIES:
        for module, class_name, name in (
            ("config", None, _LOCATION),
            ("config.kube_config", None, _LOCATION),
            ("client.configuration", "Configuration", "_default"),
            ("client.api_client", "ApiClient", "_default"),
        ):
            owner = sys.modules.get(f"{library}.{module}")
            owner = getattr(owner, class_name, None) if class_name else owner
            if hasattr(owner, name):
                yield owner, name


def _find_foreign_servers() -> set[str]:
    """Returns the servers of this process's Kubernetes clients, except for those of worlds."""
    modules = [sys.modules.get(f"{library}.client.api_client") for library in _LIBRARIES]
    classes = tuple(module.ApiClient for module in modules if module)
    if not classes:
        return set()
    gc.collect()
    clients = [obj for obj in gc.get_objects() if issubclass(type(obj), classes)]
    return {client.configuration.host for client in clients} - _harmless_servers
