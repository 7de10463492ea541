"""Builds the web UI's address with the token, for users who may run a program in the operator's pod.

They could read the key from which the token is derived there anyway.
"""

from faultlab.contract.web_ui import derive_page_token
from faultlab_operator.core import Cache, Settings
from faultlab_operator.kube.agent_key import SECRET, extract_agent_key
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.kube.connection import KubeConnection


async def build_page_link(connection: KubeConnection, settings: Settings) -> str:
    """Returns the web UI's URL with its token. Raises KubeError or SecretUnusable.

    Without `pages_url`, the URL is the local one that `kubectl port-forward` provides.
    """
    async with KubeClient(connection, Cache()) as kube:
        secret = await kube.get("Secret", settings.namespace, SECRET)
    page = settings.pages_url or f"http://localhost:{settings.http_port}"
    return f"{page}/#token={derive_page_token(extract_agent_key(secret, settings.namespace))}"
