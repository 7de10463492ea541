"""`run --locustfile`: what it sends, what it keeps back, and what it refuses before anything runs."""

import os
import random
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from faultlab.contract.locustfile.files import MAX_SENT_BYTES
from faultlab.contract.locustfile.left_behind import (
    MAX_PACKED_BYTES,
    LeftBehind,
    Reason,
    read_left_behind,
)
from faultlab_cli.errors import CliError
from faultlab_cli.runs.locustfile import with_locustfile
from faultlab_operator.resources.user_code import Locustfile

from tests.support.sentences import assert_mentions

CODE = "import os\nfrom locust import HttpUser\n"
NOISE = random.Random(1).randbytes(MAX_SENT_BYTES)
KEY = "-----BEGIN EC PRIVATE KEY-----\n"


@pytest.fixture(autouse=True)
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The working directory: a folder in the home folder."""
    (folder := tmp_path / "my project [2]").mkdir()
    monkeypatch.setenv("HOME", str(tmp_path))
    for name in [name for name in os.environ if name.startswith("LOCUST_") or name == "PYTHONPATH"]:
        monkeypatch.delenv(name)
    monkeypatch.chdir(folder)
    return folder


def scenario(**load: Any) -> dict[str, Any]:
    return {"kind": "Scenario", "spec": {"load": {"users": 5, **load}}}


def write(files: Mapping[str, str | bytes]) -> None:
    for name, content in files.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_bytes(content.encode() if isinstance(content, str) else content)


@dataclass
class Sent:
    spec: Locustfile
    files: dict[str, bytes]
    output: str
    left: LeftBehind


def send(file: str = "locustfile.py", own: Any = None, **options: Any) -> Sent:
    lines: list[str] = []
    document = with_locustfile(scenario(locustfile=own), Path(file), notify=lines.append, **options)
    spec = Locustfile.model_validate(document["spec"]["load"]["locustfile"])
    left = read_left_behind(spec.left_behind) if spec.left_behind else LeftBehind()
    spec = spec.model_copy(update={"left_behind": None})
    return Sent(spec, dict(spec.get_files().iter_unpacked()), "\n".join(lines), left)


def git_init(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in [name for name in os.environ if name.startswith("GIT_")]:
        monkeypatch.delenv(name)
    subprocess.run(["git", "init", "-q"], check=True)


def test_the_file_replaces_the_scenarios_own_and_keeps_its_requirements() -> None:
    write({"locust.py": b"\xef\xbb\xbf" + CODE.encode()})
    before = scenario(
        locustfile={"configMap": {"name": "old"}, "files": {"a": ""}, "requirements": ["faker"]}
    )
    after = scenario(locustfile={"inline": CODE, "requirements": ["faker"]})
    assert with_locustfile(before, Path("locust.py")) == after


@pytest.mark.parametrize(
    ("name", "runs_as"),
    [("audit.py", "audit.py"), ("queue.py", "locustfile.py"), ("redis.py", "locustfile.py")],
)
def test_a_single_file_keeps_its_name_unless_that_hides_a_module(name: str, runs_as: str) -> None:
    write({name: f"import os, redis.client\n{CODE}".encode()})
    assert send(name).spec.get_entry_path() == runs_as


@pytest.mark.parametrize(
    ("content", "says"),
    [
        (None, "No such file or directory"),
        (b"x = 1\ndef f(:\n", r"load\.py, line 2: SyntaxError"),
        (b"x = 1\nx = 1\nx = '\xff'\n", "is not a Python file"),
        (b"# nothing\n", "is empty"),
    ],
    ids=["missing", "syntax", "binary", "empty"],
)
def test_a_file_that_cannot_run_is_refused(content: bytes | None, says: str) -> None:
    if content is not None:
        write({"load.py": content})
    with pytest.raises(CliError, match=says):
        send("load.py")


def test_a_scenario_without_a_load_is_refused() -> None:
    with pytest.raises(CliError, match="scenario with a load"):
        with_locustfile({"spec": {}}, Path("load.py"))


def test_imports_are_followed_through_packages_and_nothing_else_is_sent() -> None:
    needed = {
        "common/__init__.py": "from . import auth",
        "common/auth.py": "from .deep.paths import HOME\nimport common",
        "common/deep/paths.py": "from ..lazy import x",
        "common/lazy.py": "def f():\n    import helper",
        "helper.py": "import importlib\nimportlib.import_module(f'flows.{name}')",
        "flows/buy.py": "",
    }
    write({"locustfile.py": "import common", **needed, "common/unused.py": "", "app.py": "", "notes.txt": ""})
    sent = send()
    assert sent.spec.files == needed
    assert "Sending 7 files" in sent.output
    assert all(name in sent.output for name in needed)


@pytest.mark.parametrize(
    "code",
    [
        "open('data/users.csv')",
        "open(os.path.join(os.path.dirname(os.path.abspath(__file__)), 'data', 'users.csv'))",
        "HERE = Path(__file__).resolve().parent\nDATA = HERE / 'data'\n(DATA / 'users.csv').read_text()",
        "open(Path(__file__).with_name('data') / 'users.csv')",
        "open(os.getcwd() + '/data/users.csv')",
        "open(Path.cwd() / 'data' / 'users.csv')",
        "open(f'data/{name}.csv')",
        "open('data/%s.csv' % name)",
        "open('data/{}.csv'.format(name))",
        "glob.glob('data/*.csv')",
        "Path('data').glob('*.csv')",
        "Path(__file__).parent.rglob('u*.csv')",
        "open(os.getenv('USERS', 'data/users.csv'))",
        "open(os.environ['FROM_THE_MANIFEST'])",
        "from settings import DATA\nopen(DATA / 'users.csv')",
        "yaml.safe_load(open('settings.yaml'))",
    ],
)
def test_data_is_found_however_its_path_is_written(code: str) -> None:
    write({"locustfile.py": code, "data/users.csv": b"\xff\r\n", "data/dump.sql": "", "other.csv": ""})
    write({"settings.py": "DATA = Path(__file__).parent / 'data'", "settings.yaml": "users: data/users.csv"})
    env = {"FROM_THE_MANIFEST": "data/users.csv"} if "MANIFEST" in code else {}
    files = send(own={"env": env}).files
    assert {name: files[name] for name in files if "settings" not in name} == {"data/users.csv": b"\xff\r\n"}


@pytest.mark.parametrize(
    ("code", "needs"),
    [
        ("from names import IN\nopen(os.path.join(IN, 'a.csv'))", "in/a.csv"),
        ("from names import IN\nos.listdir(IN)", "in/a.csv"),
        ("from names import IN\nopen(f'{IN}/{name}')", "in/a.csv"),
        ("C = json.load(open('conf.json'))\nopen(os.path.join(C['where'], C['what']))", "in/a.csv"),
        ("def read(folder, name): return open(Path(folder) / name)\nread('in', 'a.csv')", "in/a.csv"),
        ("glob.glob('in/*.json') + glob.glob('in/*.csv')", "in/a.csv"),
        ("open('in' + os.sep + 'a.csv')", "in/a.csv"),
        ("class Buyer(Base):\n    folder = 'in'", "in/a.csv"),
        ("FileSystemLoader(searchpath='views')\nget_template('order.j2')", "views/parts/head.j2"),
        ("sys.path += ['vendor']\nimport cart", "vendor/price.py"),
        ("sys.path[:0] = [str(Path(__file__).parent / 'vendor')]\nimport cart", "vendor/price.py"),
        ("for name in os.listdir('vendor'): spec_from_file_location(name, name)", "vendor/price.py"),
    ],
)
def test_any_string_may_name_a_file_or_a_folder(code: str, needs: str) -> None:
    write({"locustfile.py": code, "names.py": "IN = 'in'", "conf.json": '{"where": "in", "what": "a.csv"}'})
    write({"in/a.csv": "", "in/b.json": "", "views/order.j2": "", "views/parts/head.j2": ""})
    write({"vendor/cart.py": "import price", "vendor/price.py": "", "where/a.csv": "", "other.csv": ""})
    files = send().files
    assert needs in files
    assert {name.split("/")[0] for name in files} <= {needs.split("/")[0], "names.py", "conf.json"}


def test_a_word_that_is_also_a_folder_brings_neither_the_application_nor_its_modules() -> None:
    code = (
        "@tag('docs')\ndef f(): a['docs'], a.get('docs'), {'docs': 1}, a == 'docs', log('shop')\nimport faker"
    )
    code += "\nf'{a}/{b}', resources.append(1)"
    write({"locustfile.py": code, "docs/a.md": "", "shop/__init__.py": "", "shop/faker.py": ""})
    assert send().files == {}


def test_a_folder_that_the_code_adds_to_its_import_path_is_on_the_pods(project: Path) -> None:
    code = f"sys.path.append('{project}/lib')\nimport cart, redis\nlog('shop')"
    write({"locustfile.py": code, "lib/cart.py": "", "lib/unused.py": ""})
    write({"shop/__init__.py": "", "shop/redis.py": ""})
    sent = send()
    assert (sent.spec.env, "lib/unused.py" in sent.files) == ({"PYTHONPATH": "lib"}, False)


def test_a_folder_that_the_code_lists_goes_whole_but_for_what_is_withheld() -> None:
    write({"locustfile.py": "os.walk('in')", "in/a.json": "", "in/b/c.png": b"\0", "in/server.pem": KEY})
    write({f"in/{name}": "" for name in (".env", "prod.env", ".git/config", "env/pyvenv.cfg", "id_rsa")})
    write({"in/old/run.json": "", "in/old/events.ndjson": "", "in/__pycache__/a.pyc": ""})
    assert set(send().files) == {"in/a.json", "in/b/c.png"}
    assert set(send(include=["in"]).files) == {"in/a.json", "in/b/c.png"}
    assert set(send(exclude=["b"]).files) == set(send(exclude=["*.png"]).files) == {"in/a.json"}


def test_of_its_own_folder_the_code_gets_the_files_with_the_ending_that_it_picks() -> None:
    write({"locustfile.py": "[f for f in os.listdir('.') if f.endswith('.json')]", "a.json": "", "b.txt": ""})
    assert set(send().files) == {"a.json"}


def test_one_file_among_large_unrelated_things_goes_alone() -> None:
    code = "LOG = 'out.log'\nopen(LOG, 'a')\nanswer['data']\nself.client.get('dump.bin')\nf'{a}/{b}'\n'*/*'\n"
    write({"locustfile.py": code, "out.log": NOISE, "data/big.bin": NOISE, "dump.bin": NOISE})
    sent = send()
    assert sent.spec.wire() == {"inline": code}
    assert "Not sent" not in sent.output


@pytest.mark.parametrize(
    "code",
    [
        "open('users.csv')\nopen('users.csv', 'a')",
        "USERS = Path('users.csv')\nUSERS.read_text()\nUSERS.write_text(rows)",
        "def load():\n path = 'users.csv'\n read_csv(path)\ndef save(path):\n open(path, 'w')",
    ],
)
def test_a_file_that_the_code_writes_is_sent_if_it_reads_it_too(code: str) -> None:
    write({"locustfile.py": code, "users.csv": ""})
    assert set(send().files) == {"users.csv"}


def test_the_shells_variables_that_the_code_reads_are_named(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("SHOP_KEY", "SHOP_USER", "SHOP_MODE", "SHOP_GIVEN", "SHOP_OTHER"):
        monkeypatch.setenv(name, "private")
    code = "import helper\nos.environ['SHOP_KEY'], os.getenv('SHOP_GIVEN'), os.getenv('SHOP_UNSET')"
    helper = "int(os.environ.get('SHOP_USER', '1')), os.getenv('SHOP_MODE', 'a'), os.getenv('HOME')"
    write({"locustfile.py": code, "helper.py": helper})
    sent = send(own={"env": {"SHOP_GIVEN": "1"}})
    assert "Not sent: SHOP_KEY, SHOP_MODE, SHOP_USER. If" in sent.output
    assert "private" not in f"{sent.spec.wire()}{sent.output}"


@pytest.mark.parametrize("code", ["load_dotenv(override=True)", "load_dotenv(find_dotenv())"])
def test_a_dotenv_file_above_the_code_is_named(monkeypatch: pytest.MonkeyPatch, code: str) -> None:
    write({"tests/load/locustfile.py": code, ".env": "A=1", ".git/HEAD": ""})
    monkeypatch.chdir("tests/load")
    assert_mentions(send().output, "Not sent: ../../.env", "secrets")


@pytest.mark.parametrize(
    "code",
    [
        "importlib.resources.files('lib.words').joinpath('en.txt')",
        "from lib import words\nfiles(words) / 'en.txt'",
        "resources.read_text('lib.words', 'en.txt')",
        "pkgutil.get_data('lib', 'words/en.txt')",
    ],
)
def test_the_data_of_a_package_is_found(code: str) -> None:
    write({"locustfile.py": code, "lib/__init__.py": "", "lib/words/en.txt": "", "lib/words/de.txt": ""})
    assert set(send().files) == {"lib/__init__.py", "lib/words/en.txt"}


CONFIGURED = "CONFIG = Path(__file__).parent / 'config'\nopen(CONFIG / name)\nload('tokens.csv')"


def test_a_file_with_a_telling_name_is_not_sent_on_a_guess() -> None:
    private = ("aws_credentials", "DB_Password.txt", "htpasswd", "token.txt", "api-key", "tokens/a.txt")
    write({f"config/{name}": "" for name in (*private, "staging.yaml", "tokens.csv")})
    write({"locustfile.py": f"{CONFIGURED}\nos.walk(CONFIG)"})
    sent = send()
    assert set(sent.files) == {"config/staging.yaml", "config/tokens.csv"}
    assert sent.output.count("(may hold secrets)") == len(private)
    assert "config/token.txt" in send(include=["config/token.txt"]).files


def test_what_git_ignores_is_not_sent_on_a_guess(monkeypatch: pytest.MonkeyPatch) -> None:
    git_init(monkeypatch)
    write({f"load/config/{name}": "" for name in ("staging.yaml", "prod.yaml", "tokens.csv", "own/a.yaml")})
    write({"load/locustfile.py": f"{CONFIGURED}\nos.walk(CONFIG)", ".gitignore": "prod.*\n*.csv\nown/"})
    sent = send("load")
    assert set(sent.files) == {"load/config/staging.yaml", "load/config/tokens.csv"}
    assert "load/config/prod.yaml (is ignored by git)" in sent.output
    write({".gitignore": "load/"})
    assert len(send("load").files) == 4


CREDENTIALS = {
    "staging.yaml": "apiVersion: v1\nkind: Config\nusers:\n- name: ci\n  user: {token: MARK}",
    "cluster.json": '{"clusters": [], "contexts": [], "users": [{"user": {"token": "MARK"}}]}',
    "app.yaml": "kind: Service\n---\nkind: 'Secret'\nstringData: {a: MARK}",
    "db.json": '{"data": {"a": "MARK"}, "kind": "Secret"}',
    "prod.auto.tfvars.json": '{"a": "MARK"}',
    "terraform.tfvars.bak": 'a = "MARK"',
    "state.json": '{"terraform_version": "1.9.0", "lineage": "MARK"}',
    "shop-4711.json": '{"type": "service_account", "private_key": "MARK"}',
    "adc.json": '{"refresh_token": "MARK", "type": "authorized_user"}',
    "azure.json": '{"clientSecret": "MARK", "subscriptionId": "1"}',
    "signing.json": '{"kty": "EC", "d": "MARK"}',
    "_netrc": "MARK",
    "hosts.txt": "machine example.com\n  login ann\n  password MARK",
    "pip.conf": "MARK",
    "mirror.ini": "[global]\nindex-url = https://ci:MARK@example.com/simple",
    "upload.ini": "[pypi]\npassword = MARK",
    "registry.txt": "//example.com/:_authToken=MARK",
    "config.json": '{"auths": {"example.com": {"auth": "MARK"}}}',
    "aws.ini": "[default]\naws_secret_access_key = MARK/aaaaaaaaaaaaaaaaaaaa",
    "server.pem": f"{KEY}MARK",
    "putty.txt": "PuTTY-User-Key-File-3: MARK",
}


@pytest.mark.slow
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16", "utf-16-be"])
@pytest.mark.parametrize(
    "code",
    [
        "glob('in/*.*'), glob('in/_*')",
        "glob('in/*.json'), glob('in/*')",
        "os.walk('in')",
        "f'in/{a}'",
        "NAMED",
    ],
)
def test_a_credential_stays_behind_however_it_is_found(code: str, encoding: str) -> None:
    paths = [f"in/{name}" for name in CREDENTIALS]
    write({f"in/{name}": text.encode(encoding) for name, text in CREDENTIALS.items()})
    write({"locustfile.py": code.replace("NAMED", repr([*paths, "in/order.json"])), "in/order.json": "{}"})
    for sent in (send(), send(include=["in"])):
        assert set(sent.files) == {"in/order.json"}
        assert sent.left.files == dict.fromkeys(paths, Reason.CREDENTIAL)
        assert "in/adc.json (may hold secrets)" in sent.output
    assert set(send(include=paths).files) == {*paths, "in/order.json"}


def test_what_only_resembles_a_credential_is_sent() -> None:
    files = {
        "pod.yaml": "kind: Pod\nvolumes: [{secret: {secretName: db}}]\nmetadata: {name: a}",
        "route.yaml": "kind: Gateway\ncertificateRefs: [{kind: Secret, name: tls}]\nmetadata: {name: a}",
        "users.csv": "login,password\nann,abc",
        "login.json": '{"username": "ann", "password": "abc"}',
        "public.json": '{"kty": "RSA", "n": "abc", "kid": "1"}',
        "bodies.py": "BODY = {'kind': 'Secret', 'data': {}}",
    }
    write({"locustfile.py": "import bodies\nglob('*.yaml'), glob('*.json'), glob('*.csv')", **files})
    assert set(send().files) == set(files)


def test_a_url_with_a_password_is_sent_only_in_a_file_that_the_code_names() -> None:
    write({"locustfile.py": "glob('*.ini'), open('a.ini')", "c.ini": "db = redis://:${PASSWORD}@db"})
    write(dict.fromkeys(["a.ini", "b.ini"], "db = postgres://ann:abc@db/shop"))
    assert set(send().files) == {"a.ini", "c.ini"}


@pytest.mark.parametrize("code", ["glob('in/*.csv')", "Path('in').rglob('*.csv')", "os.listdir('in')"])
def test_what_git_ignores_is_sent_only_by_its_name(monkeypatch: pytest.MonkeyPatch, code: str) -> None:
    git_init(monkeypatch)
    write({"locustfile.py": f"{code}\nopen('in/made.csv')", ".gitignore": "*.csv"})
    write({"in/made.csv": "", "in/customers.csv": ""})
    sent = send()
    assert set(sent.files) == {"in/made.csv"}
    assert_mentions(sent.output, "Not sent: in/customers.csv", "ignored by git")
    assert set(send(include=["in/*.csv"]).files) == {"in/made.csv", "in/customers.csv"}


def test_the_same_rules_hold_in_a_folder_beside_the_repository(monkeypatch: pytest.MonkeyPatch) -> None:
    write({"shop/locustfile.py": "glob('../shared/*')", "shared/.gitignore": "mine.json"})
    write({f"shared/{name}.json": "{}" for name in ("order", "mine", "token")} | {"shared/a.json": KEY})
    for repository in ("shared", "../shop"):
        monkeypatch.chdir(repository)
        git_init(monkeypatch)
    sent = send()
    assert list(sent.files) == ["shared/order.json"]
    assert sent.left.files == {
        "shared/.gitignore": Reason.HIDDEN,
        "shared/a.json": Reason.CREDENTIAL,
        "shared/mine.json": Reason.IGNORED,
        "shared/token.json": Reason.SUSPECT,
    }


def test_what_the_code_names_outside_the_project_is_named_and_the_home_folder_is_not_listed() -> None:
    code = "HOME = Path(__file__).parents[1]\nglob('../shared/*.json'), open('~/users.csv')"
    write({"locustfile.py": code, "../shared/1.json": "", "../users.csv": "", "../diary.txt": ""})
    sent = send()
    assert_mentions(sent.output, "../shared", "outside", "../users.csv", "absolute")
    assert (sent.files, list(sent.left.files), sent.left.folders) == ({}, ["shared/1.json"], {})


def test_without_an_answer_from_git_only_what_is_named_is_sent(monkeypatch: pytest.MonkeyPatch) -> None:
    git_init(monkeypatch)
    write({"locustfile.py": "glob('*.csv'), open('a.csv')", ".gitignore": "b.*", "a.csv": "", "b.csv": ""})
    monkeypatch.setenv("PATH", "")
    sent = send()
    assert set(sent.files) == {"a.csv"}
    assert_mentions(sent.output, "b.csv", "git", "not be asked")


def test_the_names_of_what_stays_behind_travel_but_for_those_of_no_load() -> None:
    write({"load/x.py": CODE, "load/a.csv": "", "docs/b.md": "", "load/key.pem": KEY, ".ssh/id": ""})
    write({"load/skip.csv": "", "env/pyvenv.cfg": "", ".git/HEAD": "", "../diary.txt": ""})
    assert send("load/x.py", exclude=["skip.*"]).left == LeftBehind(
        "load",
        ".",
        {"load/a.csv": Reason.UNNAMED, "docs/b.md": Reason.UNNAMED, "load/key.pem": Reason.CREDENTIAL},
        {".ssh": Reason.HIDDEN},
    )


@pytest.mark.slow
def test_the_list_of_what_stays_behind_is_bounded_and_begins_with_what_is_near() -> None:
    names = random.Random(2)
    write({f"big/{names.randbytes(60).hex()}": "" for _ in range(1100)})
    write({"locustfile.py": CODE, "near.csv": ""})
    left = send().left
    assert len(left.packed()) <= MAX_PACKED_BYTES
    assert ("near.csv" in left.files, left.folders) == (True, {"big": Reason.UNNAMED})


def test_a_secret_that_the_code_names_is_sent_only_when_asked_for() -> None:
    write({"locustfile.py": "load_dotenv()\nopen('client.pem')", ".env": "A=1", "client.pem": KEY})
    sent = send()
    assert sent.files == {}
    assert_mentions(sent.output, "Not sent: .env", "secrets", "client.pem", "secrets")
    assert send(include=["*"]).files == {}
    assert set(send(include=[".env", "client.pem"]).files) == {".env", "client.pem"}
    with pytest.raises(CliError, match=r"--include nothing.*no such file"):
        send(include=["nothing"])


def test_links_are_followed_only_within_the_folder(project: Path) -> None:
    code = "open('in.csv'), open('out.csv'), open('away/a.csv'), open('plain.txt'), glob('**/*.txt')"
    write({"locustfile.py": code, "real/a.csv": "in", "../private/a.csv": "out", ".env": "A=1"})
    links = {"in.csv": "real/a.csv", "out.csv": "../private/a.csv", "away": "../private", "plain.txt": ".env"}
    for name, target in {**links, "loop": "."}.items():
        (project / name).symlink_to(target)
    sent = send()
    assert sent.files == {"in.csv": b"in"}
    assert_mentions(sent.output, "out.csv", "link")


@pytest.mark.slow
def test_too_much_is_refused_with_the_largest_files_and_what_packs_well_fits() -> None:
    rows = "".join(f"user{number % 100},secret\n" for number in range(200_000))
    write({"locustfile.py": "open('users.csv'), open('film.bin')", "users.csv": rows, "film.bin": NOISE})
    with pytest.raises(CliError, match=r"768 KiB packed.*largest: users\.csv \(.*film\.bin \(.*--exclude"):
        send()
    assert send(exclude=["film.bin"]).files == {"users.csv": rows.encode()}


def test_a_guess_that_does_not_fit_is_named_and_stops_nothing() -> None:
    write({"locustfile.py": "f'{name}.bin'", "film.bin": NOISE})
    sent = send()
    assert sent.files == {}
    assert_mentions(sent.output, "Not sent: *.bin", "not fit")


def test_nothing_is_guessed_in_a_home_folder(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir("..")
    write({"locustfile.py": "open('users.csv'), f'{name}.pdf'", "users.csv": "", "taxes.pdf": ""})
    write({"diary.txt": ""})
    assert set(send().files) == {"users.csv"}
    assert "diary.txt" not in send().left.files


def test_a_locust_file_too_large_for_inline_is_packed() -> None:
    write({"recorded.py": (code := CODE + "# a comment\n" * 20_000)})
    sent = send("recorded.py")
    assert (sent.spec.inline, sent.spec.path, sent.files) == (
        None,
        "recorded.py",
        {"recorded.py": code.encode()},
    )


@pytest.mark.parametrize(
    ("cwd", "code", "working_directory", "python_path"),
    [
        (".", "import common\nopen('data/a.csv')", None, None),
        (".", "import common\nopen('../data/a.csv')", "locustfiles", ".."),
        ("locustfiles", "sys.path.append('..')\nimport common\nopen('../data/a.csv')", "locustfiles", ".."),
        ("..", "import common\nopen(Path(__file__).parents[1] / 'data/a.csv')", "locustfiles", ".."),
    ],
)
def test_the_layout_of_a_project_is_kept_wherever_the_command_runs(
    monkeypatch: pytest.MonkeyPatch, cwd: str, code: str, working_directory: Any, python_path: Any
) -> None:
    write({"locustfiles/x.py": code, "common/__init__.py": "", "data/a.csv": "", ".git/HEAD": ""})
    file = os.path.abspath("locustfiles/x.py")
    monkeypatch.chdir(cwd)
    sent = send(file)
    assert set(sent.files) == {"common/__init__.py", "data/a.csv"}
    assert (sent.spec.path, sent.spec.working_directory) == ("locustfiles/x.py", working_directory)
    assert (sent.spec.env or {}).get("PYTHONPATH") == python_path


def test_settings_are_merged_as_locust_does_and_the_labs_stay_here(monkeypatch: pytest.MonkeyPatch) -> None:
    write({"load/x.py": CODE, "load/locust.conf": "exclude-tags = destructive\ntags = a\nmaster"})
    write(
        {"../.locust.conf": "shop: home\ncolour = red", "locust.conf": "host = https://shop.example\nshop=b"}
    )
    write({"pyproject.toml": "[tool.uv]\ntoken = 'abc'\n[tool.locust]\ntags = ['b', 'c']\nrun-time = '1m'"})
    monkeypatch.setenv("LOCUST_USER_CLASSES", "Buyer")
    monkeypatch.setenv("LOCUST_PASSWORD", "abc")
    sent = send("load/x.py", own={"settings": {"colour": "blue"}})
    assert sent.spec.wire() == {
        "inline": CODE,
        "path": "x.py",
        "settings": {"exclude-tags": "destructive", "tags": '["b", "c"]', "shop": "b", "colour": "blue"},
        "env": {"LOCUST_USER_CLASSES": "Buyer"},
    }
    assert_mentions(sent.output, "ignores", "master, host", "Service", "run-time")
    assert "Not sent: LOCUST_PASSWORD" in sent.output
