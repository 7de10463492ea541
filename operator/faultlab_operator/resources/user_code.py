"""The sections of a spec that carry the user's own code: a Locust file, or the file of a client's class."""

from typing import Annotated, ClassVar, Final

from pydantic import Field

from faultlab.contract.locustfile.files import LIMITS, MAX_FILES, MAX_PATH_BYTES, MAX_SENT_BYTES, Files
from faultlab.contract.locustfile.left_behind import MAX_PACKED_BYTES
from faultlab.contract.own_client import DEFAULT_FILE
from faultlab_operator.resources.base import Model, Rule, pattern_field
from faultlab_operator.resources.containers import Image, SecretName

DEFAULT_KEY: Final = "locustfile.py"
MAX_INLINE_LENGTH: Final = 128 * 1024
"""The limit in characters. `kubectl apply` keeps a copy in an annotation, and annotations hold 256 KiB."""
MAX_VARIABLES: Final = 64
MAX_VALUE_LENGTH: Final = 4096
MAX_SECRETS: Final = 32
VARIABLE_NAME: Final = r"^[A-Za-z_][A-Za-z0-9_]*$"
MAX_VARIABLE_NAME_LENGTH: Final = 128

ConfigMapName = Annotated[
    str,
    pattern_field(
        r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$",
        "write the name of a ConfigMap in this namespace, such as shop-load",
        253,
    ),
]
FileName = Annotated[
    str,
    pattern_field(
        r"^[A-Za-z0-9_][-A-Za-z0-9_.]*$", "write a key of the ConfigMap, such as locustfile.py", 253
    ),
]
RelativePath = Annotated[
    str,
    pattern_field(
        r"^[^/\n][^\n]*$", "write a path within the load's folder, such as load/shop.py", MAX_PATH_BYTES
    ),
]
Contents = Annotated[str, Field(max_length=MAX_SENT_BYTES)]
Value = Annotated[str, Field(max_length=MAX_VALUE_LENGTH)]
Requirement = Annotated[
    str,
    pattern_field(
        r"^[A-Za-z0-9][^@\n]*$", "write a package as pip names it, such as faker or faker==37.1.0", 200
    ),
]
IndexUrl = Annotated[
    str, pattern_field(r"^https?://[^ \n]+$", "write a URL such as https://pypi.example.com/simple", 512)
]
SecretKey = Annotated[
    str, pattern_field("^[-._a-zA-Z0-9]+$", "write a key of the Secret, such as token", 253)
]
VariableName = Annotated[
    str, pattern_field(VARIABLE_NAME, "write a variable's name, such as API_TOKEN", MAX_VARIABLE_NAME_LENGTH)
]


class SecretSource(Model):
    """A Secret whose keys become variables, or one of its keys."""

    name: SecretName = Field(
        description="A Secret in this namespace with the label `faultlab.dev/load: enabled`."
    )
    key: SecretKey | None = Field(default=None, description="The key to take; all keys when left out.")
    variable: VariableName | None = Field(
        default=None, description="The name of that key's variable; the key's own name when left out."
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule("has(self.key) || !has(self.variable)", "a variable takes one key of the Secret: write key too"),
    )


class ConfigMapFile(Model):
    """One key of a ConfigMap. Its other keys lie beside the file, as modules and as data."""

    name: ConfigMapName = Field(description="A ConfigMap in this namespace.")
    key: FileName = Field(default=DEFAULT_KEY, description="The key with the Locust file.")


class Locustfile(Model):
    """Your own Locust file, which runs as it is. Its host is the system's Service."""

    inline: str | None = Field(
        default=None, min_length=1, max_length=MAX_INLINE_LENGTH, description="The file's text."
    )
    config_map: ConfigMapFile | None = None
    files: dict[str, Contents] | None = Field(
        default=None,
        max_length=MAX_FILES,
        description="Text files by path, such as common/paths.py, data/users.csv or locust.conf. With "
        f"packedFiles: {LIMITS}.",
    )
    packed_files: dict[str, Contents] | None = Field(
        default=None,
        max_length=MAX_FILES,
        description="Binary and large files by path, each as `gzip < FILE | base64` prints it.",
    )
    left_behind: str | None = Field(
        default=None,
        max_length=MAX_PACKED_BYTES,
        description="Written by `faultlab run --locustfile`: the names of the files around the Locust file "
        "that were not sent, packed like packedFiles. If the load asks for one, the run is Inconclusive.",
    )
    path: RelativePath | None = Field(
        default=None,
        description=f"The Locust file's path among the files; {DEFAULT_KEY} when left out. Its text is "
        "inline, or else one of them.",
    )
    working_directory: RelativePath | None = Field(
        default=None, description="The folder among the files in which Locust runs; their root when left out."
    )
    settings: dict[str, Value] | None = Field(
        default=None,
        max_length=MAX_VARIABLES,
        description="Locust's settings by name, as in locust.conf. These apply: tags, exclude-tags, "
        "config-users, equal-weights, loglevel, profile, otel and the file's own arguments. The others, such "
        "as host and run-time, are set aside. Settings come from `~/.locust.conf`, locust.conf, "
        "`[tool.locust]` in pyproject.toml, this field and the `LOCUST_*` variables of env. A later one "
        "wins, and so does the working directory over the Locust file's folder.",
    )
    requirements: Annotated[list[Requirement], Field(max_length=64)] | None = Field(
        default=None,
        description="The packages that it imports. pip installs them when the load starts, unless the image "
        "has them all.",
    )
    env: dict[str, Value] | None = Field(
        default=None,
        max_length=MAX_VARIABLES,
        description="Environment variables for the file, as plain values by name.",
    )
    secrets: Annotated[list[SecretSource], Field(max_length=MAX_SECRETS)] | None = Field(
        default=None,
        description="Environment variables from Secrets, read once when the load starts. A later entry wins "
        "over an earlier one, and all win over env. `LOCUST_API_TOKEN` also sets the file's own argument "
        "`--api-token`, and `PIP_INDEX_URL` replaces indexUrl.",
    )
    index_url: IndexUrl | None = Field(
        default=None,
        description="The package index; PyPI when left out. For one with a login, take `PIP_INDEX_URL` from "
        "secrets.",
    )
    image: Image | None = Field(
        default=None,
        description="The load pod's image: one that you built FROM the lab's, with your packages.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "has(self.inline) ? !has(self.configMap) : "
            "(has(self.configMap) || has(self.files) || has(self.packedFiles))",
            "a locustfile has one source: write either inline or configMap: {name: NAME}, put it among the "
            "files, or use `faultlab run --locustfile FILE`",
        ),
    )

    def get_files(self) -> Files:
        """Returns the text files and packed files that are sent along with the Locust file."""
        return Files(self.files or {}, self.packed_files or {})

    def get_entry_path(self) -> str:
        """Returns the Locust file's path among the files."""
        return self.path or (DEFAULT_KEY if self.config_map is None else self.config_map.key)


class ClientConfigMap(Model):
    """One key of a ConfigMap. Its other keys lie beside the file, as modules and as data."""

    name: ConfigMapName = Field(description="A ConfigMap in this namespace.")
    key: FileName = Field(default=DEFAULT_FILE, description="The key with your class.")


class ClientCode(Model):
    """A Python file with the user's class, and what it needs."""

    inline: str | None = Field(
        default=None, min_length=1, max_length=MAX_INLINE_LENGTH, description="The file's text."
    )
    config_map: ClientConfigMap | None = None
    files: dict[str, Contents] | None = Field(
        default=None,
        max_length=MAX_FILES,
        description=f"Text files by path, such as modules. With packedFiles: {LIMITS}.",
    )
    packed_files: dict[str, Contents] | None = Field(
        default=None,
        max_length=MAX_FILES,
        description="Binary and large files by path, each as `gzip < FILE | base64` prints it.",
    )
    path: RelativePath | None = Field(
        default=None,
        description=f"The client's path among the files; {DEFAULT_FILE} when left out. Its text is inline, "
        "or else one of them.",
    )
    working_directory: RelativePath | None = Field(
        default=None, description="The folder among the files in which it runs; their root when left out."
    )
    requirements: Annotated[list[Requirement], Field(max_length=64)] | None = Field(
        default=None,
        description="The packages that it imports, such as the store's driver. pip installs them before the "
        "clients start, unless the image has them all.",
    )
    env: dict[str, Value] | None = Field(
        default=None, max_length=MAX_VARIABLES, description="Environment variables, as plain values by name."
    )
    index_url: IndexUrl | None = Field(default=None, description="The package index; PyPI when left out.")
    image: Image | None = Field(
        default=None,
        description="The pod's image: one that you built FROM the lab's, with your packages.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "has(self.inline) ? !has(self.configMap) : "
            "(has(self.configMap) || has(self.files) || has(self.packedFiles))",
            "a client has one source: use `faultlab run --client FILE`, or write either inline or "
            "configMap: {name: NAME}, or put it among the files",
        ),
    )

    def as_locustfile(self) -> Locustfile:
        """Returns the client as a `Locustfile`, since its files, packages and variables are sent the same
        way.
        """
        path = self.path or (DEFAULT_FILE if self.config_map is None else self.config_map.key)
        return Locustfile.model_validate(self.wire() | {"path": path})
