"""A load that asks for a file which was left on its user's machine says so, and a sound load says nothing.

The command's own list goes through the real watch, in a process of its own: an audit hook cannot be removed.
"""

import os
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab.contract.locustfile.left_behind import LeftBehind, Miss, Reason, describe_miss
from faultlab.contract.users import UsersReport
from faultlab.load.service.missed_files import FileRequest, MissedFiles
from faultlab_cli.runs.locustfile import with_locustfile
from faultlab_operator.resources.user_code import Locustfile

from tests.support.fork_server import ForkServer
from tests.support.sentences import assert_mentions
from tests.unit.workloads.load.program import LOAD, fetch, running, wait_for_status
from tests.unit.workloads.load.service.fake_service import serving
from tests.unit.workloads.load.service.test_own_locustfile import _config, _requests

pytestmark = pytest.mark.slow

IMPORTS = """
import os, sys
from pathlib import Path
import msgspec
from faultlab.contract.locustfile.left_behind import read_left_behind
from faultlab.load.service.errors import UserCode
from faultlab.load.service.file_watch import FileWatch
from faultlab.load.service.own_file import import_globals
"""
WATCHED_RUN = """
root, file, left, libraries = sys.argv[1:]
sys.path.append(libraries)
source = UserCode(Path(root, file), Path(root))
watch = FileWatch(read_left_behind(left), source)
watch.install()
import_globals(source, "")
print(msgspec.json.encode(watch.misses()).decode())
"""
POD = ForkServer(IMPORTS, IMPORTS + WATCHED_RUN)
PRELUDE = """import glob, os, shutil
from contextlib import suppress
from pathlib import Path
def computed(text): return text[::-1]
"""
"""`computed` stands for a name that no reading of the code can find."""
LIBRARY = """
import os
from contextlib import suppress
os.path.exists("settings.yaml")
def read(path):
    with suppress(OSError):
        return open(path).read()
def configure():
    os.listdir("."), os.path.isfile("pyproject.toml"), os.path.isfile(".env"), read(".env")
    with suppress(ImportError):
        import speedups
"""
FILES = {
    "README.md": "",
    "pyproject.toml": "",
    "settings.yaml": "",
    "speedups.py": "",
    ".env": "A=1",
    "order.json": "",
    "admin.json": '{"kind": "Secret", "data": {}}',
    "prod.tfvars": "",
    "report.log": "",
    "data/users.csv": "",
    "data/.DS_Store": "",
    "keys/client.key": "",
    "made/kept.csv": "",
    "made/ignored.csv": "",
    "logs/monday.log": "",
    "plugins/cart.py": "",
    "my files/a b.txt": "",
    **{f"orders/{number}.xml": "" for number in range(9)},
    ".gitignore": "ignored.csv\n*.log",
}


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    for name, text in {**FILES, "../site-packages/library.py": LIBRARY}.items():
        (tmp_path / "project" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "project" / name).write_text(text)
    for name in [name for name in os.environ if name.startswith(("GIT_", "LOCUST_"))]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path / "project")
    subprocess.run(["git", "init", "-q"], check=True)
    return tmp_path / "project"


def misses_of(project: Path, code: str, file: str = "locustfile.py", **options: Sequence[str]) -> list[Miss]:
    """Sends the code as the command does, and runs it on what was sent."""
    return misses_in_pod(project, sent_with(code, file, **options))


def sent_with(code: str, file: str = "locustfile.py", **options: Sequence[str]) -> Locustfile:
    Path(file).parent.mkdir(exist_ok=True)
    Path(file).write_text(PRELUDE + code)
    arguments: dict[str, Any] = options
    document = with_locustfile({"spec": {"load": {}}}, Path(file), **arguments)
    return Locustfile.model_validate(document["spec"]["load"]["locustfile"])


def misses_in_pod(project: Path, sent: Locustfile) -> list[Miss]:
    root = project.parent / f"pod-{len(list(project.parent.iterdir()))}" / "pod/data/locustfile"
    for name, content in [
        *sent.get_files().iter_unpacked(),
        (sent.get_entry_path(), (sent.inline or "").encode()),
    ]:
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_bytes(content)
    libraries = project.parent / "site-packages"
    arguments = [root, sent.get_entry_path(), sent.left_behind or "", libraries]
    done = POD.run(arguments, cwd=root / (sent.working_directory or ""))
    assert done.returncode == 0, done.stderr
    return msgspec.json.decode(done.stdout, type=list[Miss])


@pytest.mark.parametrize(
    ("code", "include"),
    [
        ("with suppress(OSError): open(computed('vsc.sresu/atad'))", "data/users.csv"),
        ("os.path.exists(computed('vsc.sresu/atad'))", "data/users.csv"),
        ("os.access(computed('vsc.sresu/atad').encode(), os.R_OK)", "data/users.csv"),
        ("(Path(__file__).parent / computed('atad')).is_dir()", "data/users.csv"),
        ("import library; library.read(computed('vsc.sresu/atad'))", "data/users.csv"),
        ("glob.glob(computed('lmx.*/sredro'))", "orders/*.xml"),
        ("list(Path().rglob(computed('lmx.*')))", "**/*.xml"),
        ("list(os.walk(computed('sredro')))", "orders"),
        ("list(getattr(Path, 'walk', os.walk)(Path(computed('sredro'))))", "orders"),  # New in Python 3.12.
        ("glob.glob('made/*.csv')", "made/ignored.csv"),
        ("list(Path('made').iterdir())", "made/ignored.csv"),
        ("glob.glob('keys/*.key')", "keys/client.key"),
        ("os.path.isfile('.env')", ".env"),
        ("with suppress(ImportError): __import__(computed('trac.snigulp'))", "plugins/cart.py"),
        ("with suppress(ImportError): __import__(computed('spudeeps'))", "speedups.py"),
    ],
)
def test_a_swallowed_miss_is_noted_and_its_include_fixes_it(project: Path, code: str, include: str) -> None:
    (miss,) = misses_of(project, code)
    assert (miss.file, miss.line, miss.include) == ("locustfile.py", 5, (include,))
    assert misses_of(project, code, include=miss.include) == []


def test_the_advice_can_be_typed_where_the_command_ran(project: Path) -> None:
    code = "os.path.exists(computed('txt.b a/selif ym'))"
    (miss,) = misses_of(project, code, "load/shop.py")
    assert_mentions(
        describe_miss(miss),
        "shop.py, line 5",
        "my files/a b.txt",
        "not named",
        "--include 'my files/a b.txt'",
    )
    assert misses_of(project, code, "load/shop.py", include=miss.include) == []


@pytest.mark.parametrize(
    "code",
    [
        "os.path.exists('nowhere.csv'), glob.glob('*.none')",
        "import library; library.configure()",
        "glob.glob('*.json'), glob.glob('*.tfvars')",
        "list(Path(computed('sredro')).glob('*.none')), list(Path(computed('sredro')).rglob('*.none'))",
        "os.listdir('data'), shutil.copytree('data', 'copy'), shutil.rmtree('copy')",
        "[name for name in os.listdir('.') if name.endswith('.json')]",
        "name = computed('gol.troper')\nif not os.path.exists(name): open(name, 'w').close()",
        "os.makedirs('logs'), open('logs/tuesday.log', 'a').close(), glob.glob('logs/*.log')",
        "Path(computed('atad')).resolve()",
        "[(folder / '.git').exists() for folder in Path(__file__).parents]",
        "import importlib.metadata; list(importlib.metadata.distributions())",
    ],
)
def test_a_sound_load_misses_nothing(project: Path, code: str) -> None:
    assert misses_of(project, code) == []


def test_what_the_user_excluded_is_not_missed(project: Path) -> None:
    code = "glob.glob('made/*.csv'), os.path.exists('data/users.csv')"
    assert misses_of(project, code, exclude=["ignored.csv", "data"]) == []


@pytest.fixture
def outside(project: Path) -> Path:
    """A folder beside the repository, and so outside the project of `load/shop.py`."""
    (folder := project.parent / "beside").mkdir()
    (folder / "1.json").write_text("{}")
    return folder


@pytest.mark.parametrize(
    "code",
    [
        "found = list((Path(__file__).resolve().parents[2] / 'beside').glob('*.json'))",
        "found = glob.glob('../beside/*.json')",
        "found = glob.glob('../beside/' + computed('nosj.*'))",
        "found = list(os.walk('../beside'))",
        "found = os.path.exists(f'../beside/{len(\"a\")}.json')",
        "found = glob.glob(f'{Path(__file__).parents[3]}/HOME/beside/*.json')",
    ],
)
@pytest.mark.usefixtures("outside")
def test_a_miss_outside_the_project_is_noted_and_its_include_fixes_it(project: Path, code: str) -> None:
    code = code.replace("HOME", project.parent.name)
    (miss,) = misses_of(project, code, "load/shop.py")
    assert (miss.reason, miss.include) == (Reason.OUTSIDE, ("../beside/1.json",))
    assert misses_of(project, f"{code}\nassert found", "load/shop.py", include=miss.include) == []


@pytest.mark.usefixtures("outside")
def test_a_computed_name_in_a_folder_above_the_project_is_missed(
    project: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", "/nonexistent")
    code = "found = list((Path(__file__).parents[2] / computed('ediseb')).glob('*.json'))"
    (miss,) = misses_of(project, code, "load/shop.py")
    assert miss.include == ("../beside",)
    assert misses_of(project, f"{code}\nassert found", "load/shop.py", include=miss.include) == []


def test_a_path_is_missed_even_if_it_climbs_higher_than_the_pod_has_folders() -> None:
    left = LeftBehind("a/b/c/d", "a/b/c/d", {"shared/1.json": Reason.OUTSIDE})
    files = MissedFiles(left, Path("/no-data/locustfile"))
    for path in ("../../../../shared/1.json", "/shared/1.json"):
        asked, names = files.find_missed(FileRequest("open", path, "/no-data/locustfile"))
        assert files.build_miss("open", asked, names, "", 1).include == ("../../../../shared/1.json",)


@pytest.mark.parametrize(
    "code",
    [
        "glob.glob('../beside/*.csv'), glob.glob('../nowhere/*.json')",
        "TOP = Path(__file__).parents[2]; (TOP / 'beside' / 'local.json').exists(), (TOP / 'a.ini').exists()",
        "glob.glob('/nowhere/*.json'), os.path.exists('/nowhere.csv'), os.listdir('/')",
        "os.path.exists('OUTSIDE/local.json'), glob.glob('OUTSIDE/*.csv')",
        "open('OUTSIDE/1.json')",
    ],
)
def test_a_request_out_of_the_project_is_no_miss_if_it_finds_the_same_as_at_home(
    project: Path, outside: Path, code: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", "/nonexistent")
    assert misses_of(project, code.replace("OUTSIDE", str(outside)), "load/shop.py") == []


@pytest.mark.parametrize(
    "code",
    [
        "os.path.exists('OUTSIDE/1.json')",
        "glob.glob('OUTSIDE/*.json')",
        "list(Path('OUTSIDE').glob('*.json'))",
        "list(os.walk('OUTSIDE'))",
        "os.path.exists(os.path.expanduser('~/beside/1.json'))",
        "(Path.home() / 'beside' / '1.json').exists()",
    ],
)
def test_an_absolute_path_that_only_the_users_machine_has_is_missed(
    project: Path, outside: Path, code: str
) -> None:
    code = code.replace("OUTSIDE", str(outside))
    excluded = sent_with(code, exclude=["beside"])
    sent = sent_with(code)
    shutil.rmtree(outside)  # As in a pod.
    (miss,) = misses_in_pod(project, sent)
    assert_mentions(describe_miss(miss), "relative path", "--include")
    assert miss.include[0].startswith("../beside")
    assert misses_in_pod(project, excluded) == []


@pytest.mark.parametrize("start", [".", "load"])
@pytest.mark.parametrize(
    "test",
    [
        "(each / '.git').is_dir()",
        "(each / 'pyproject.toml').is_file()",
        "any((each / name).exists() for name in ('.project-root', '.hg'))",
    ],
)
def test_code_that_finds_its_root_by_a_marker_finds_it_in_the_pod(
    project: Path, monkeypatch: pytest.MonkeyPatch, test: str, start: str
) -> None:
    (project / ".project-root").write_text("private")
    (project / "load").mkdir()
    monkeypatch.chdir(start)
    code = (
        f"ROOT = next(each for each in Path(__file__).parents if {test})\nopen(ROOT / 'data' / 'users.csv')"
    )
    sent = sent_with(code, os.path.relpath(project / "load/shop.py"))
    assert misses_in_pod(project, sent) == []
    assert [content for _, content in sent.get_files().iter_unpacked()] == [b"", b""]


LEFT = LeftBehind(files={"users.csv": Reason.IGNORED, "orders.csv": Reason.UNNAMED}).packed()
SWALLOWS = """
    import glob, os
    from locust import HttpUser, constant, task

    os.path.exists("users.csv")

    class Buyer(HttpUser):
        wait_time = constant(0.02)

        @task
        def buy(self):
            glob.glob("o*.csv")
            self.client.get("/")
"""


def test_the_misses_of_all_processes_are_in_the_history_once(tmp_path: Path, unused_tcp_port: int) -> None:
    with serving() as service:
        config = _config(tmp_path, service.server_port, SWALLOWS, {"leftBehind": LEFT}, workers=2)
        with running(config, unused_tcp_port, new_interpreter=True) as base:
            wait_for_status(base, lambda status: status["ok"] >= 20)
            _requests(base)
            last = msgspec.json.decode(fetch(f"{base}/faultlab/history").splitlines()[-1])
    misses = msgspec.convert(last["value"], UsersReport).misses
    assert [(miss.line, miss.include) for miss in misses] == [(4, ("users.csv",)), (11, ("orders.csv",))]


def test_a_file_that_cannot_start_without_them_names_the_files(tmp_path: Path) -> None:
    config = _config(tmp_path, 1, "import glob\nglob.glob('u*.csv')[0]", {"leftBehind": LEFT})
    done = LOAD.run(["--config", config])
    assert done.returncode == 2
    assert done.stderr.startswith("locustfile.py, line 2: IndexError")
    assert_mentions(done.stderr, "users.csv", "ignored by git", "--include users.csv")


def test_a_list_that_cannot_be_read_is_refused(tmp_path: Path) -> None:
    config = _config(tmp_path, 1, SWALLOWS, {"leftBehind": "users.csv"})
    done = LOAD.run(["--config", config])
    assert (done.returncode, "leftBehind is not what" in done.stderr) == (2, True)
