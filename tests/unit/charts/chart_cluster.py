"""Kubernetes' own API server, and Helm at work on it."""

import json
import os
import subprocess
from itertools import product
from pathlib import Path

from tests.support.real_api import RealApi
from tests.unit.charts.chart_lab import CHART, NAMESPACE, Object, program


class Cluster:
    """An API server without controllers and nodes: objects are taken or refused, and nothing runs."""

    def __init__(self, api: RealApi, kubeconfig: Path) -> None:
        self.api = api
        self.kubeconfig = kubeconfig
        self._resources: dict[tuple[str, str], Object] = {}
        self._installed: Object | None = None
        """The values of the release, if there is one."""

    def helm(self, *arguments: str, values: Object | None = None) -> subprocess.CompletedProcess[str]:
        """Helm against this server, in the lab's namespace."""
        command = [program("helm"), *arguments, "--namespace", NAMESPACE]
        return self._run(command, json.dumps(values or {}))

    def kubectl(self, *arguments: str, given: str = "") -> subprocess.CompletedProcess[str]:
        """kubectl against this server."""
        return self._run([program("kubectl"), *arguments], given)

    def _run(self, command: list[str], given: str) -> subprocess.CompletedProcess[str]:
        environment = {**os.environ, "KUBECONFIG": str(self.kubeconfig)}
        return subprocess.run(
            command, input=given, capture_output=True, text=True, check=False, env=environment
        )

    def install(self, values: Object | None = None, *arguments: str) -> str:
        """Installs or upgrades, and waits until the roles are in force; gives what Helm says."""
        command = ["upgrade", "--install", "faultlab", str(CHART), "--create-namespace", "--values", "-"]
        command.append("--reset-values")  # else an upgrade without values has those of the last one
        command.append("--no-hooks")  # No Job would ever finish here.
        done = self.helm(*command, *arguments, values=values)
        assert done.returncode == 0, done.stderr
        if not arguments:
            self._installed = values or {}
            served = (values or {}).get("operator", {}).get("watchNamespaces", [])
            self.api.until(lambda: self._roles_are_in_force(served))
        return done.stdout

    def ensure_installed(self, values: Object | None = None) -> None:
        """Installs or upgrades unless the release has these values already. Helm takes seconds for either."""
        if self._installed != (values or {}):
            self.install(values)

    def _roles_are_in_force(self, served: list[str]) -> bool:
        """The server learns of roles and bindings a moment after they were written."""
        operator, agent = "faultlab-operator", "faultlab-agent"
        return (
            self.may(operator, "create", "pods", namespace="somebody-elses") is not bool(served)
            and all(self.may(operator, "create", "pods", namespace=name) for name in served)
            and self.may(operator, "list", "pods", namespace=NAMESPACE)
            and self.may(operator, "create", "secrets", namespace=NAMESPACE)
            and self.may(agent, "get", "namespaces", namespace=NAMESPACE, name=NAMESPACE)
        )

    def uninstall(self) -> None:
        self._installed = None
        done = self.helm("uninstall", "faultlab", "--no-hooks")
        assert done.returncode == 0, done.stderr

    def path(self, obj: Object) -> str:
        """Returns the API path for objects of the same kind and namespace."""
        version, kind = obj["apiVersion"], obj["kind"]
        if (version, kind) not in self._resources:
            prefix = f"/apis/{version}" if "/" in version else f"/api/{version}"
            status, found = self.api.request("GET", prefix)
            assert status == 200, f"{version}: {found}"
            for api_resource in found["resources"]:
                if "/" not in api_resource["name"]:
                    self._resources[version, api_resource["kind"]] = {**api_resource, "prefix": prefix}
        resource = self._resources[version, kind]
        namespace = f"/namespaces/{obj['metadata']['namespace']}" if resource["namespaced"] else ""
        return f"{resource['prefix']}{namespace}/{resource['name']}"

    def exists(self, obj: Object) -> bool:
        return self.api.request("GET", f"{self.path(obj)}/{obj['metadata']['name']}")[0] == 200

    def may(self, account: str, verb: str, resource: str, *, namespace: str = "", name: str = "") -> bool:
        """Returns whether the server's authorizer allows it. `resource` is RESOURCE[/SUBRESOURCE][.GROUP]."""
        plural, _, group = resource.partition(".")
        plural, _, subresource = plural.partition("/")
        review = {
            "apiVersion": "authorization.k8s.io/v1",
            "kind": "SubjectAccessReview",
            "spec": {
                "user": f"system:serviceaccount:{NAMESPACE}:{account}",
                "groups": ["system:authenticated", "system:serviceaccounts"],
                "resourceAttributes": {
                    "verb": verb,
                    "group": group,
                    "resource": plural,
                    "subresource": subresource,
                    "namespace": namespace,
                    "name": name,
                },
            },
        }
        status, answer = self.api.request(
            "POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", review
        )
        assert status == 201, answer
        return bool(answer["status"]["allowed"])

    def rights(self, account: str, namespace: str) -> set[str]:
        """Returns the account's rights in the namespace, beyond those of every account.

        Each is `VERB RESOURCE.GROUP`, followed by an object's name if the right is limited to that object.
        """
        return self._listed(account, namespace) - self._listed("somebody", namespace)

    def _listed(self, account: str, namespace: str) -> set[str]:
        path = "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews"
        review = {
            "apiVersion": "authorization.k8s.io/v1",
            "kind": "SelfSubjectRulesReview",
            "spec": {"namespace": namespace},
        }
        status, answer = self.api.request("POST", path, review, token=self.token(account))
        assert status == 201, answer
        assert not answer["status"]["incomplete"], answer
        rights: set[str] = set()
        for rule in answer["status"]["resourceRules"]:
            names = rule.get("resourceNames") or [""]
            for verb, group, resource, name in product(
                rule["verbs"], rule["apiGroups"], rule["resources"], names
            ):
                rights.add(" ".join(filter(None, (verb, f"{resource}.{group}".rstrip("."), name))))
        return rights

    def make_account(self, name: str) -> None:
        """Creates a service account without any role in the lab's namespace."""
        account = {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name}}
        path = f"/api/v1/namespaces/{NAMESPACE}/serviceaccounts"
        assert self.api.request("POST", path, account)[0] in (201, 409)

    def token(self, account: str) -> str:
        """A token of an account of the lab's namespace."""
        path = f"/api/v1/namespaces/{NAMESPACE}/serviceaccounts/{account}/token"
        request = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {}}
        status, answer = self.api.request("POST", path, request)
        assert status == 201, answer
        return str(answer["status"]["token"])
