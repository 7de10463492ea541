"""What is masked in text and files, what is left alone, and what the real load process lets out."""

import base64
import html
import json
import os
from pathlib import Path
from urllib.parse import quote, quote_plus

import msgspec
import pytest

from faultlab.contract.load import Locustfile
from faultlab.contract.locustfile.files import Files, pack
from faultlab.masking.load import LoadSecrets
from faultlab.masking.locustfile import (
    ENDPOINTS,
    SYSTEM_SECRETS,
    find_secret_options,
    mask_file,
    mask_source,
)
from faultlab.masking.masker import PLACEHOLDER, Masker, SecretFinder, is_secret_name, mask_text

from tests.support.markers import markers_in
from tests.support.sentences import assert_mentions
from tests.unit.workloads.load.program import LOAD, fetch, running, wait_for_status
from tests.unit.workloads.load.service.fake_service import serving
from tests.unit.workloads.load.service.test_own_locustfile import _at_least, _config

SECRET_NAMES = """
    PASSWORD DB_PASSWORD PGPASSWORD MYSQL_PWD api-token apiKey X-Api-Key STRIPE_KEY SECRET_KEY_BASE
    AWS_SECRET_ACCESS_KEY client_secret Authorization GITHUB_PAT --requirepass API_TOKEN_2 API_KEYS
"""
ORDINARY_NAMES = """
    keys key fencingToken hotKeys PARTITION_KEY pageToken max_tokens PASSWORD_FILE TOKEN_URL PWD secretName
    POSTGRES_HOST_AUTH_METHOD ALLOW_EMPTY_PASSWORD --no-password bypass author monkey tokenizer
"""


def test_names_of_secrets_are_distinguished_from_ordinary_ones() -> None:
    assert [name for name in SECRET_NAMES.split() if not is_secret_name(name)] == []
    assert [name for name in SECRET_NAMES.split() if "s3cret" in mask_text(f"{name}=s3cret")] == []
    assert [name for name in ORDINARY_NAMES.split() if is_secret_name(name)] == []


@pytest.mark.parametrize(
    "text",
    [
        "wget https://ci:§@example.invalid/model.bin",
        "redis://:§@cache:6379/0",
        "https://§@git.invalid/a.git and ssh://git@git.invalid/a.git",
        "https://§:x-oauth-basic@git.invalid/",
        "amqp://a:§@one,amqp://b:§@two",
        "GET /cart?item=7&access_token=§&page=2",
        "https://files.invalid/a?X-Amz-Signature=§",
        "host=db password=§ dbname=shop",
        "--set load.locustfile.env.API_TOKEN=§ --set load.users=5",
        "docker run -e DB_PASSWORD='§' shop",
        "serve --api-key § --port 80",
        'CMD ["serve", "--password", "§"]',
        "curl -H 'Authorization: Bearer §' shop",
        '{"user": "ann", "password": "§"}',
    ],
)
def test_only_the_secret_is_replaced(text: str) -> None:
    masked = text.replace("§", PLACEHOLDER)
    assert mask_text(text.replace("§", "s3cr.et")) == masked
    assert mask_text(masked) == masked


@pytest.mark.parametrize("password", ["p@ss", "a/b+c", "a:b", "a#b?c", "12345678", "it's"])
def test_a_password_that_was_not_escaped_is_masked_whole(password: str) -> None:
    assert mask_text(f"postgres://app:{password}@db/shop") == f"postgres://app:{PLACEHOLDER}@db/shop"


@pytest.mark.parametrize(
    "text",
    [
        "http://shop:80/users/ann@example.com http://shop:80?to=ann@example.com http://[::1]:80/@ann",
        "GET /kv?key=user-17&pageToken=abc",
        "wrote with token=17, fencingToken=abc, keys=50",
        "USE_TOKEN=yes AUTH=true PASSWORD= TOKEN=$(cat /run/token) postgres://app:$(DB_PASSWORD)@db",
        "login(user, password=password, token=self.token)",
        "--password is required; write --set env.TOKEN=VALUE",
    ],
)
def test_ordinary_text_stays(text: str) -> None:
    assert mask_text(text) == text


def test_a_known_value_is_masked_however_it_is_written() -> None:
    value = 'Mk7Known /+&"é>?'
    masker = Masker([value])
    for form in (value, quote(value), quote_plus(value), json.dumps(value)[1:-1], repr(value.encode())[2:-1]):
        assert masker.mask(f"no user {form}!") == f"no user {PLACEHOLDER}!"
    for user in ("a", "an", "ann"):
        for encode in (base64.b64encode, base64.urlsafe_b64encode):
            header = encode(f"{user}:{value}".encode()).decode()
            assert markers_in(header) == {"Mk7Known"}
            assert markers_in(masker.mask(header)) == set()


def test_values_that_ordinary_text_has_are_not_searched_for() -> None:
    masker = Masker(["1", "true", "admin", "postgres", "bookshop", "orders", "123456"], public="bookshop-web")
    text = "1 admin of postgres-0 and bookshop-web: true borders 91234567"
    assert masker.mask(text) == text
    assert masker.mask("orders 123456") == f"{PLACEHOLDER} {PLACEHOLDER}"


CODE = """
API_TOKEN: str = "§"
KEY = os.environ.get("STRIPE_KEY", "§")
parser.add_argument("--pin", is_secret=True, default="§")
parser.add_argument("--shop", default="lamps")
client.post("https://ann:§@shop/login", json={"user": "ann", "password": "§"}, auth=("ann", "§"))
client.get("/", headers={"Authorization": "Bearer §"})
client.get(f"/?token={token}", headers={"Authorization": f"Bearer {token}", "X-Api-Key": key})
client.get("/?token=" + token + "&a=1", headers={"Authorization": "Bearer " + token})
self.token=answer.json()["token"]
print("bad password: ", password, "for", user, token=token)
"""


def test_code_loses_its_literal_secrets_and_nothing_else() -> None:
    masker = Masker(names=find_secret_options([CODE]) or ())
    assert mask_source(masker, CODE.replace("§", "s3cret")) == CODE.replace("§", PLACEHOLDER)


def test_a_computed_secret_option_is_unknown() -> None:
    assert find_secret_options(['p.add_argument("--a", is_secret=False)\np.add_argument("--b")']) == set()
    assert find_secret_options(["p.add_argument(name, is_secret=True)"]) is None


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("locust.conf", "tags = buy\napi-token = § # of staging\n"),
        ("pyproject.toml", '[tool.locust]\napi-token = "§"\n'),
        ("redis.conf", "port 6379\nrequirepass §\n"),
        ("a.yaml", "db:\n  password: §\nenv:\n- name: API_TOKEN\n  value: §\n- name: A\n  value: b\n"),
        ("users.csv", "name;password\nann;§\n"),
        ("requirements.txt", "--index-url https://ci:§@index.invalid/simple\nfaker\n"),
        ("token.txt", "§"),
    ],
)
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_a_file_loses_its_secrets(name: str, text: str, encoding: str) -> None:
    finder = SecretFinder()
    masked = mask_file(finder, f"data/{name}", text.replace("§", "s3cret").encode(encoding))
    assert masked in (text.replace("§", PLACEHOLDER).encode(encoding), PLACEHOLDER.encode())
    assert (masked == PLACEHOLDER.encode()) == (text == "§")
    assert list(finder.values) == ["s3cret"]


def test_a_credential_is_masked_whole_and_other_files_keep_their_bytes() -> None:
    secret = b"kind: Secret\ndata: {anything: czNjcmV0}\n"
    for name, content in (("db.yaml", secret), (".env", b"A=b"), ("client.p12", b"\x30\x82")):
        assert mask_file(Masker(), name, content) == PLACEHOLDER.encode()
    for content in (bytes(range(256)), b"\xff\xfe\x00\xd8", b'a,b\r\n"1",2\r\n'):
        assert mask_file(Masker(), "data.csv", content) == content


CARELESS = """
    import base64, logging, os, sys
    from urllib.parse import quote

    from locust import HttpUser, constant, events, task

    @events.init_command_line_parser.add_listener
    def _(parser):
        parser.add_argument("--p" + "in", is_secret=True)

    PASSWORD = open("users.csv").read().split(",")[-1].strip()
    print("starting with", os.environ["API_TOKEN"], PASSWORD, os.environ["TENANT"])

    class Visitor(HttpUser):
        wait_time = constant(0.02)

        @task
        def leak(self):
            pin, token = self.environment.parsed_options.pin, os.environ["API_TOKEN"]
            logging.warning("using %s", pin)
            self.client.get(f"/{quote(token, safe='')}/{os.environ['TENANT']}")
            self.client.get("/search?api_key=" + "Mk7" + "Query")
            with self.client.get(f"/pin/{pin}", catch_response=True) as answer:
                answer.failure("x" * 190 + PASSWORD)
            raise ValueError(base64.b64encode(f"ann:{token}".encode()), "Mk7" + "System")
"""
ROUTES = """/ /faultlab/status /faultlab/history /faultlab/timeline /logs /exceptions /exceptions/csv
    /stats/requests /stats/requests/csv /stats/failures/csv /stats/report"""


@pytest.mark.slow
@pytest.mark.parametrize("workers", [1, 2])
def test_no_secret_leaves_the_load(
    tmp_path: Path, unused_tcp_port: int, monkeypatch: pytest.MonkeyPatch, workers: int
) -> None:
    monkeypatch.setenv("TENANT", "Mk7Tenant")
    monkeypatch.setenv("FAULTLAB_SECRET_VARIABLES", "TENANT")
    files = Files({"locust.conf": "pin = Mk7Conf"}, {"users.csv": pack(b"name,password\nann,Mk7Table\n")})
    (tmp_path / "files.json").write_bytes(msgspec.json.encode(files))
    own = {
        "env": {"API_TOKEN": "Mk7Token/+ &", SYSTEM_SECRETS: '["Mk7System"]'},
        "files": str(tmp_path / "files.json"),
    }
    with serving() as service:
        config = _config(tmp_path, service.server_port, CARELESS, own, workers=workers)
        with running(config, unused_tcp_port, new_interpreter=True) as base:
            wait_for_status(base, _at_least(8))
            wait_for_status(base, lambda _: b"rejected" in fetch(f"{base}/faultlab/history"))
            wait_for_status(base, lambda _: b"xxx" in fetch(f"{base}/stats/failures/csv"))
            fetch(f"{base}/faultlab/finish", "POST")
            status = wait_for_status(base, lambda status: status["phase"] == "finished")
            outputs = {route: fetch(base + route) for route in ROUTES.split()}
    outputs["log"] = (tmp_path / "load.log").read_bytes()
    assert markers_in(" ".join(set(service.paths))) == {"Mk7Token", "Mk7Tenant", "Mk7Query", "Mk7Conf"}
    assert {name: found for name, output in outputs.items() if (found := markers_in(output))} == {}
    for name in ("/faultlab/history", "/stats/requests/csv", "/stats/report"):
        assert f"/pin/{PLACEHOLDER}".encode() in outputs[name]
    assert f"using {PLACEHOLDER}".encode() in outputs["log"]
    assert "--pin" in status["secretSettings"]
    assert b'"pin"' not in outputs["/"], "the form would send the placeholder back"


@pytest.mark.slow
def test_a_load_with_a_placeholder_does_not_start(tmp_path: Path) -> None:
    config = _config(tmp_path, 9, CARELESS, {"settings": {"pin": PLACEHOLDER}})
    ended = LOAD.run(["--config", config])
    assert ended.returncode == 2
    assert_mentions(ended.stderr, "load.locustfile.settings.pin", "--set")


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("a.yaml", "api_token: >-\n  §\nuser: ann\n"),
        ("a.yaml", "db:\n  password: &first | # both\r\n    §\r\n\r\n    §\r\n  user: ann\r\n"),
        ("a.yaml", "- password: |\n    §\n  user: ann\n"),
        ("a.yaml", "tokens:\n- §\n# old\n- '§' # new\nusers:\n- ann\nmax_tokens:\n- 50\n"),
        ("a.yaml", "credentials:\n  - user: ann\n    password: §\n    roles:\n    - buyer\n"),
        ("a.yaml", "users: [{name: ann, password: §}, {password: §, name: bob}]\ntokens: [§, §]\n"),
        ("a.json", '{"tokens": [\n "§",\n "§"\n], "keys": ["a"], "total_tokens": 15}'),
        ("a.json", '{"values": [{"key": "api_token", "value": "§"}]}'),
        ("a.xml", '<a><User>ann</User><Password>§</Password><w:Token Type="b">\n §\n</w:Token></a>'),
        ("a.xml", "<password><![CDATA[§]]></password><password/>ann<secret><b>c</b></secret>"),
        ("a.py", 'DSN = "host=db password=§ user=ann"\nPWD = "§"\nf(lambda password=given: 1)\n'),
        ("a.sql", "CREATE USER ann WITH PASSWORD '§';"),
        ("a.csv", "# accounts; each has a password\n\nuser,password\nann,§\n"),
        ("a.csv", "#user,password\nann,§\n"),
        ("a.csv", "user|password\nann|§\n"),
        ("a.txt", "user|password\nann|§\n"),
        ("a.py", 'é = "é"; TOKENS = ["§", "§"]\nAPI_KEYS = {"eu": "§"}\nKEYS = ["a"]\n'),
        ("a.py", 'SECRET = os.environ.get("NAME") or "§"\nA, PASSWORD, B = "a", "§", "b"\n'),
        (
            "a.py",
            'JWT = (\n    "§"\n)\nCREDENTIALS = [("ann", "§")]\nself.auth = HTTPBasicAuth("ann", "§")\n',
        ),
        ("a.py", 'METADATA = [("authorization", "§"), ["x-api-key", "§"], ("accept", "a/b")]\n'),
        (
            "a.py",
            'HEADER = ("x-api-key", "§")\nFIELDS = ("password", "email")\nr.add_header("Cookie", "§")\n',
        ),
        ("a.py", 'LOGIN = os.getenv("API_TOKEN") or "§"\nHOST = os.getenv("HOST") or "db"\n'),
        ("a.py", 'f(os.environ["JWT"] if given else "§", options.api_token or "§")\n'),
        ("a.py", 'token: str = Field(default="§", alias="t")\npassword: SecretStr = SecretStr("§")\n'),
    ],
)
def test_a_structured_file_loses_its_secrets_and_nothing_else(name: str, text: str) -> None:
    finder = SecretFinder()
    masked = text.replace("§", PLACEHOLDER).encode()
    assert mask_file(finder, name, text.replace("§", "s3cret").encode()) == masked
    assert list(finder.values) == ["s3cret"]
    assert mask_file(Masker(), name, masked) == masked


def test_a_plain_word_or_short_number_of_a_file_is_masked_only_in_its_context() -> None:
    finder = SecretFinder()
    table = mask_file(finder, "users.csv", b"user,password\na,customer\nb,123456\nc,s3cret\n")
    assert table.count(PLACEHOLDER.encode()) == 3
    code = 'RESET_PASSWORD = "/api/v1/reset"\nPASSWORD = "checkout"'
    assert mask_source(finder, code) == code.replace("checkout", PLACEHOLDER)
    finder.mask_value("DB_PASSWORD", "sunshine")
    masked = Masker(finder.values).mask("/customer/123456/checkout /api/v1/reset s3cret sunshine")
    assert masked == f"/customer/123456/checkout /api/v1/reset {PLACEHOLDER} {PLACEHOLDER}"


def test_a_value_that_was_escaped_twice_is_masked() -> None:
    value = "p\"é'\\ Mk7Twice"
    for answer in (json.dumps({"a": value}), json.dumps({"a": value}, ensure_ascii=False)):
        for text in (
            repr(ValueError(answer)),
            repr(answer.encode()),
            json.dumps(answer),
            html.escape(answer),
        ):
            assert markers_in(Masker([value]).mask(text)) == set(), text


def _having_learnt(
    root: Path, monkeypatch: pytest.MonkeyPatch, secret: dict[str, str], **env: str
) -> LoadSecrets:
    for name, value in {**secret, "FAULTLAB_SECRET_VARIABLES": ",".join(secret)}.items():
        monkeypatch.setenv(name, value)
    secrets = LoadSecrets()
    secrets.learn_configuration(
        Locustfile(path="locustfile.py", env=env), "http://shop", root, root / "none.conf"
    )
    secrets.learn_options([], {})
    return secrets


def test_the_parts_of_a_value_from_a_secret_are_masked(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    secret = {
        "A": '"Mk7Quoted"',
        "B": "ann:Mk7First,bob:Mk7Second",
        "C": '{"client_id": ["Mk7Json"]}',
        "D": "https://shop.invalid:8443/orders",
    }
    secrets = _having_learnt(tmp_path, monkeypatch, secret)
    masked = secrets.mask("Mk7Quoted Mk7First Mk7Second Mk7Json client_id :8443/orders")
    assert masked == f"{PLACEHOLDER} " * 4 + "client_id :8443/orders"


def test_names_that_differ_stay_distinct_in_all_workers(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    secrets = _having_learnt(tmp_path, monkeypatch, {"LIST": "/products", "CART": "/basket"})
    if (worker := os.fork()) == 0:
        try:
            secrets.mask_name("GET /basket")
        finally:
            os._exit(0)
    os.waitpid(worker, 0)
    names = ["GET /products", "GET /basket", "GET /products/7", "GET /?token=a", "GET /?token=b", "GET /"]
    masked = [secrets.mask_name(name).replace(PLACEHOLDER, "§") for name in names]
    assert masked == ["GET §~2", "GET §", "GET §~2/7", "GET /?token=§", "GET /?token=§~2", "GET /"]


def test_only_so_many_secrets_are_numbered(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("faultlab.masking.numbering.MAX_NUMBERED", 2)
    secrets = LoadSecrets()
    names = [secrets.mask_name(f"/?token={token}").partition("~")[2] for token in "abcdb"]
    assert names == ["", "2", "others", "others", "2"]


def test_an_expectations_endpoint_is_recorded_as_the_stored_manifest_has_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    named = ["GET /basket/{id}", "GET /?token=Mk7Cart", "GET /?token=b"]
    secret = {"CART": "/basket", "TOKEN": "Mk7Cart"}
    secrets = _having_learnt(tmp_path, monkeypatch, secret, **{ENDPOINTS: json.dumps(named)})
    names = ["GET /?token=c", "GET /?token=b", "GET /?token=Mk7Cart", "GET /basket/7", "GET /Mk7Cart"]
    masked = [secrets.mask_name(name).replace(PLACEHOLDER, "§") for name in names]
    assert masked == ["GET /?token=§~3", "GET /?token=§~2", "GET /?token=§", "GET /basket/7", "GET /§"]
