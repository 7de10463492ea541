"""Builds the web UI's address with the token, for users who may run a program in the operator's pod."""

from urllib.parse import quote

from faultlab.contract.web_ui import TOKEN_SECRET
from faultlab_operator.core import Cache, Settings
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.kube.connection import KubeConnection
from faultlab_operator.kube.shared_key import require_key_text


async def build_page_link(connection: KubeConnection, settings: Settings) -> str:
    """Returns the web UI's URL with its token. Raises KubeError or SecretUnusable.

    Without `pages_url`, the URL is the local one that `kubectl port-forward` provides.
    """
    async with KubeClient(connection, Cache()) as kube:
        secret = await kube.get("Secret", settings.namespace, TOKEN_SECRET)
    page = settings.pages_url or f"http://localhost:{settings.http_port}"
    return f"{page}/#token={quote(require_key_text(secret))}"
