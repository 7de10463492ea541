"""Makes Locust's HTTP clients verify the service with the system's CA."""

import os
from functools import wraps
from typing import Any

from locust import FastHttpUser
from locust.clients import HttpSession, LocustHttpAdapter
from locust.contrib.fasthttp import FastHttpSession
from urllib3 import PoolManager


def trust_ca(host: str, ca_file: str, server_name: str | None) -> None:
    """Patches Locust's clients to verify `host` with the CA. Call it before the locustfile is imported.

    What the locustfile sets itself (`verify`, `insecure`) takes precedence.
    """
    os.environ["SSL_CERT_FILE"] = ca_file  # for custom clients
    FastHttpUser.insecure = False
    name_option = {} if server_name is None else {"server_hostname": server_name}
    plain_init = HttpSession.__init__
    fast_init = FastHttpSession.__init__

    @wraps(plain_init)
    def init_plain(session: Any, *arguments: Any, **options: Any) -> None:
        plain_init(session, *arguments, **options)
        if session.base_url == host:
            session.verify = ca_file
            if name_option:
                session.mount(host, LocustHttpAdapter(PoolManager(**name_option)))  # type: ignore[arg-type]

    @wraps(fast_init)
    def init_fast(session: Any, *arguments: Any, **options: Any) -> None:
        if options.get("base_url") == host:
            options.setdefault("ssl_options", {"ca_certs": ca_file, **name_option})
        fast_init(session, *arguments, **options)

    HttpSession.__init__ = init_plain
    FastHttpSession.__init__ = init_fast
