"""Passwords in containers' commands and variables are masked, and the text around them is kept."""

import json
import shlex
from typing import Any

import pytest

from faultlab.masking.manifests import ManifestSecrets, mask_manifest
from faultlab.masking.masker import PLACEHOLDER

COMMANDS = [
    "curl -H 'X-Api-Key: §' http://shop/",
    "wget '--header=PRIVATE-TOKEN:§' http://shop/",
    "curl -H 'Cookie: §' http://shop/",
    "curl -u admin:§ http://shop/",
    "curl -fsu 'admin:§' http://shop/",
    "curl -uadmin:'§' http://shop/",
    "etcdctl --user=root:§ endpoint health",
    "redis-cli -h mysql -p 6379 -a § ping",
    'timeout 3 /usr/local/bin/valkey-cli -a "§" ping',
    "redis-cli AUTH §",
    "redis-cli config set masterauth §",
    "mysqladmin ping -uroot -p§",
    "mariadb -e 'SELECT 1; SELECT 2' -P3306 -p'§' shop",
    "mysql -e \"CREATE USER app IDENTIFIED BY '§'\"",
    "psql -c \"alter user app with password '§'\"",
    "mongosh -u root -p § --eval 1",
    "cqlsh -u app -p §",
    "/opt/mssql-tools/bin/sqlcmd -U sa -P §",
    "sshpass -p § ssh -p 2222 shop",
    "migrate 'app:§@tcp(db:3306)/shop'",
]
SCRIPTS = [
    "echo 'requirepass §' > redis.conf",
    "echo sentinel auth-pass main § >> sentinel.conf",
    r"printf 'port 1\nrequirepass §\n'",
    r"printf 'db:\n  password: §\n'",
    "cat > my.cnf <<'EOF'\n[client]\npassword = §\nEOF\nserve",
    "until redis-cli \\\n  -a §; do ls -a /data; done",
    'test "$(redis-cli ping -a §)" = PONG',
    'sh -c "mysql -p§" && sh -c "mysql -p\\"§\\""',
    'run(["mysqladmin", "ping", "-p§"])',
]
VALUES = [
    "db:\n  password: §\n",
    "password: §",
    "[db]\npassword = §",
    "app:§@tcp(db:3306)/shop",
    "app:§@/shop",
]


def assert_masks_only_secret(container: dict[str, Any]) -> None:
    """Checks a container that has § wherever its secret goes."""
    template = json.dumps(container, ensure_ascii=False)
    expected = json.loads(template.replace("§", PLACEHOLDER))
    # The first is too short to be masked as a known value.
    for secret in ("s3c", "Mk7Here@+:1"):
        original = json.loads(template.replace("§", secret))
        assert mask_manifest(original) == expected
    assert ManifestSecrets(original).masker.mask(f"refused {secret}") == f"refused {PLACEHOLDER}"
    assert mask_manifest(expected) == expected


@pytest.mark.parametrize("script", COMMANDS + SCRIPTS)
def test_a_password_in_a_script_is_masked(script: str) -> None:
    assert_masks_only_secret({"command": ["sh", "-c", script]})
    assert_masks_only_secret({"data": {"start.sh": script}})


@pytest.mark.parametrize("command", COMMANDS)
def test_a_password_among_arguments_is_masked(command: str) -> None:
    words = shlex.split(command)
    assert_masks_only_secret({"livenessProbe": {"exec": {"command": words}}})
    assert_masks_only_secret({"command": words[:2], "args": words[2:]})


def test_the_image_names_the_program_if_there_is_no_command() -> None:
    assert_masks_only_secret({"image": "curlimages/curl:8", "args": ["-u", "admin:§"]})


@pytest.mark.parametrize("value", VALUES)
def test_a_password_inside_a_variable_is_masked(value: str) -> None:
    assert_masks_only_secret({"env": [{"name": "APP_CONFIG", "value": value}]})


@pytest.mark.parametrize(
    "script",
    [
        'redis-cli -a "$password" ping; mysql -p${PASSWORD:-} -e 1; mysql -p$(cat /run/password)',
        'echo "requirepass $password"; curl -H "X-Api-Key: $key" -u "$user:$password" shop',
        "mysql -p shop; find /var/lib/mysql -print; wait-for -h mongo -p 27017",
        "redis-cli ping && cp -a one two\nls -a three",
        "redis-cli -h auth ping",
        "curl -H 'Idempotency-Key: abc' -u admin -ohttpu:x http://shop:80",
        "class Login:\n    token: str\n    def set(self, token):\n        self.token = token",
    ],
)
def test_a_script_without_a_password_is_unchanged(script: str) -> None:
    container = {"command": ["sh", "-c", script]}
    assert mask_manifest(container) == container
