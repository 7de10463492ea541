"""Token and access reviews, which are answered immediately and never stored."""

import hmac
from collections.abc import Mapping

from aiohttp import web

from faultlab_embedded.apiserver.auth import USER
from faultlab_embedded.apiserver.formats import Object, read_body, reply_object


def build_review_routes(tokens: Mapping[str, str]) -> list[web.AbstractRouteDef]:
    """Returns the routes for TokenReview and the self-subject reviews, which allow every user everything."""

    async def review_access(request: web.Request) -> web.Response:
        body = await read_body(request, expected="SelfSubjectAccessReview")
        reason = "any valid token may do anything in the embedded world"
        return reply_object({**body, "status": {"allowed": True, "reason": reason}}, status=201)

    async def review_rules(request: web.Request) -> web.Response:
        body = await read_body(request, expected="SelfSubjectRulesReview")
        all_verbs: Object = {"verbs": ["*"]}
        status = {
            "resourceRules": [{**all_verbs, "apiGroups": ["*"], "resources": ["*"]}],
            "nonResourceRules": [{**all_verbs, "nonResourceURLs": ["*"]}],
            "incomplete": False,
        }
        return reply_object({**body, "status": status}, status=201)

    async def review_token(request: web.Request) -> web.Response:
        body = await read_body(request, expected="TokenReview")
        spec = body.get("spec") or {}
        reviewed_token = str(spec.get("token", "")).encode()
        user = next(
            (
                name
                for valid_token, name in tokens.items()
                if hmac.compare_digest(valid_token.encode(), reviewed_token)
            ),
            None,
        )
        status: Object = {"authenticated": user is not None}
        if user is not None:
            status["user"] = {"username": user, "groups": ["system:authenticated"]}
        return reply_object({**body, "status": status}, status=201)

    async def review_self(request: web.Request) -> web.Response:
        body = await read_body(request, expected="SelfSubjectReview")
        return reply_object({**body, "status": {"userInfo": {"username": request[USER]}}}, status=201)

    return [
        web.post("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", review_access),
        web.post("/apis/authorization.k8s.io/v1/selfsubjectrulesreviews", review_rules),
        web.post("/apis/authentication.k8s.io/v1/tokenreviews", review_token),
        web.post("/apis/authentication.k8s.io/v1/selfsubjectreviews", review_self),
    ]
