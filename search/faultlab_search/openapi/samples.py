"""Builds a request for an operation from the document's examples and schemas.

Libraries for sample data return random or literal values. A load needs templates instead: names that are new
in each request, addresses that lead nowhere, and no id that could belong to somebody's data.
"""

import math
import re
from collections.abc import Mapping
from enum import Enum, auto
from typing import Any, Final

from faultlab.load.api_calls import Call, Id
from faultlab_search.openapi.document import (
    MALFORMED,
    PARAMETER,
    ApiDocument,
    Operation,
    extract_noun,
    split_words,
)
from faultlab_search.openapi.safety import LeftOut, Reason, ends_work, is_action
from faultlab_search.openapi.scalars import MAX_TEXT_LENGTH, UNIQUE, choose_valid, list_numbers, list_texts

MAX_DEPTH: Final = 8
MAX_SCHEMAS: Final = 1000
"""The most schemas that are visited for one request."""
EMAIL: Final = f"{UNIQUE}@faultlab.example"
"""RFC 2606 reserves this domain. Validators refuse the other reserved ones, such as `.invalid`."""
_JSON: Final = "application/json"
_MEDIA_TYPE: Final = re.compile(r"(?a)[\w.+*-]+/[\w.+*-]*(json|urlencoded|\*)[ -~]{0,100}")
_ID_WORDS: Final = ("id", "ids", "uid", "uuid", "guid", "pk")
_REFERENCE: Final = re.compile("from|to|source|target|owner|parent|account|user|sku|ref|path|filename|phone")
_KEY_SUFFIX: Final = re.compile(r"(?<!\.)(ids?|number|code|key|slug|name)$", re.I)
"""The example of a field such as `userid` or `account_number` may identify somebody's object."""
_FREE_TEXT: Final = re.compile(
    "(user_?)?name|title|slug|key|login|text|body|content|description|message", re.I
)
_FORMATS: Final = {
    "date-time": "2040-01-0{day}T00:00:00Z",
    "date": "2040-01-0{day}",
    "time": "12:00:00",
    "uuid": "{uuid}",
    "uuid4": "{uuid}",
    "decimal": "1",
    "int64": "1",
    "duration": "PT1S",
    "byte": "eA==",
}
_TYPES: Final = {dict: "object", list: "array", bool: "boolean", int: "integer", float: "number"}


class Fields(Enum):
    """Which fields a body has, in the order of the attempts. Services often need more than they declare."""

    FEW = auto()  # The required ones, those with an example, and free text.
    ALL = auto()
    ALL_IF_NONE_REQUIRED = auto()  # Object by object, because optional parts may exclude each other.


def _spread(parameter: Mapping[str, Any], value: Any) -> dict[str, Any]:
    """Returns the fields that stand for a parameter's value. An object has one for each of its properties."""
    name = str(parameter["name"])
    if not isinstance(value, dict):
        return {name: value}
    if parameter.get("style") == "deepObject":
        return {f"{name}[{field}]": item for field, item in value.items()}
    return value


class Sampler:
    """Builds one call. `own_ids` has the ids of the load's own objects, by the noun of their collection.

    With `allows_actions`, a value may name an action, unless that ends a session, resets data or stops the
    service.
    """

    def __init__(
        self,
        document: ApiDocument,
        operation: Operation,
        own_ids: Mapping[str, Id],
        fields: Fields = Fields.FEW,
        *,
        allows_actions: bool = False,
    ) -> None:
        self._is_forbidden = ends_work if allows_actions else is_action
        self._document = document
        self._operation = operation
        self._own_ids = own_ids
        self._fields = fields
        self._is_write = operation.method != "GET"
        self._visited = 0
        self.has_password = False

    def build_call(self) -> Call:
        """Returns the call. Only a GET has sample values for its path. Raises LeftOut."""
        try:
            return self._build_call()
        except (*MALFORMED, RecursionError) as error:
            raise LeftOut(Reason.UNSUPPORTED) from error

    def _build_call(self) -> Call:
        operation = self._operation
        resolve = self._document.resolve
        values: dict[str, dict[str, Any]] = {"path": {}, "query": {}, "header": {}, "formData": {}}
        body = resolve(operation.spec.get("requestBody"))
        content = body.get("content") or {}
        for parameter in map(
            resolve, [*(operation.shared_parameters or ()), *(operation.spec.get("parameters") or ())]
        ):
            name = str(parameter["name"])
            place = parameter["in"]
            if place == "body":
                content = {_JSON: parameter}
            elif place == "header":
                # Other headers can choose the host, the method or the user.
                if re.fullmatch("(?ai)(x-)?(idempotency-key|request-id)", name):
                    values[place][name] = "{uuid}"
            elif place in values and parameter.get("required") and not (place == "path" and self._is_write):
                value = self._sample(parameter.get("schema", parameter), name, self._get_example(parameter))
                if self._is_forbidden(str(value)) or value in (".", ".."):
                    raise LeftOut(Reason.UNSAFE)
                values[place] |= _spread(parameter, value)
        ids = tuple(values["path"].get(name, UNIQUE) for name in PARAMETER.findall(operation.path))
        call = Call(
            operation.name,
            ids,
            values["query"] or None,
            None,
            values["formData"] or None,
            values["header"] or None,
        )
        if not (content and self._is_write):
            return call
        media_type = _JSON if _JSON in content else next(filter(_MEDIA_TYPE.fullmatch, content), None)
        if media_type is None:
            raise LeftOut(Reason.UNSUPPORTED)
        media = content[media_type]
        example = self._get_example(media)
        value = self._sample(media.get("schema") or ({} if example else {"type": "object"}), "", example)
        if "urlencoded" in media_type:
            return call._replace(data=dict(value))
        if media_type != _JSON and "*" not in media_type:
            call = call._replace(headers=values["header"] | {"Content-Type": media_type})
        return call._replace(json=value)

    def _get_example(self, node: Mapping[str, Any]) -> Any:
        """Returns the first example of a schema, a parameter or a media type, or None."""
        examples = node.get("examples") or [None]
        if isinstance(examples, dict):
            return self._document.resolve(next(iter(examples.values()))).get("value")
        return node.get("example", node.get("x-example", examples[0]))

    def _merge(self, node: Any, depth: int = 0) -> dict[str, Any]:
        """Returns a schema combined with all of its `allOf`, and the first of its `oneOf` or `anyOf`."""
        self._visited += 1
        if self._visited > MAX_SCHEMAS:
            raise LeftOut(Reason.UNSUPPORTED)
        schema = self._document.resolve(node)
        choices = [
            choice
            for choice in schema.pop("oneOf", None) or schema.pop("anyOf", ())
            if choice != {"type": "null"}
        ]
        parts = [*schema.pop("allOf", ()), *choices[:1]]
        if depth < MAX_DEPTH:
            for reference in parts:
                part = self._merge(reference, depth + 1)
                schema = part | schema
                schema["properties"] = part.get("properties", {}) | schema.get("properties", {})
                schema["required"] = {*part.get("required", ()), *schema.get("required", ())}
        return schema

    def _sample(self, node: Any, name: str, example: Any, parents: tuple[Any, ...] = ()) -> Any:
        """Returns a value for the field of this name, or None where a schema contains itself."""
        if len(parents) > MAX_DEPTH or (node and node in parents):
            return None
        schema = self._merge(node)
        parents = (*parents, node)
        choices = [schema["const"]] if "const" in schema else schema.get("enum") or []
        examples = [example, self._get_example(schema), schema.get("default"), *choices]
        example = next((value for value in examples if value is not None), None)
        kind = schema.get("type") or ("object" if schema.get("properties") else _TYPES.get(type(example)))
        if isinstance(kind, list):
            kind = min(kind, key=lambda choice: choice == "null")
        if kind == "object":
            return self._sample_object(schema, example if isinstance(example, dict) else {}, parents)
        if kind == "array":
            return self._sample_list(schema, name, example if isinstance(example, list) else [], parents)
        if kind == "boolean":
            return example is True
        is_example_key = example and not _FREE_TEXT.fullmatch(name) and self._is_id(_KEY_SUFFIX.sub("", name))
        if (
            self._is_write
            and (self._is_id(name) or is_example_key)
            and not choices
            and schema.get("format") not in ("date", "date-time", "email")
        ):
            noun = extract_noun("".join(word for word in split_words(name) if word not in _ID_WORDS))
            if noun in self._own_ids:
                return self._own_ids[noun]
            if kind in ("integer", "number"):
                raise LeftOut(Reason.NO_ID)
            if "uuid" in schema.get("format", ""):
                return "{uuid}"
            return choose_valid(schema, [*list_texts(schema, must_be_new=True), "{uuid}"])
        if kind in ("integer", "number"):
            numbers: list[Any] = [value for value in examples if type(value) in (int, float)]
            given = filter(math.isfinite, numbers)
            return choose_valid(schema, [*given, *list_numbers(schema, is_integer=kind == "integer")])
        if not choices and "password" in (*split_words(name), schema.get("format")):
            self.has_password = True
            return "{password}"
        texts = self._list_texts(schema, name, str(example or "")[:MAX_TEXT_LENGTH], is_fixed=bool(choices))
        for choice in choices[:MAX_SCHEMAS]:
            texts += self._list_texts(schema, name, str(choice), is_fixed=True)
        text: str = choose_valid(schema, texts)
        if self._is_forbidden(text):  # Such as a job of the type `purge_all`.
            raise LeftOut(Reason.UNSAFE)
        return text

    def _sample_list(
        self, schema: Mapping[str, Any], name: str, example: list[Any], parents: tuple[Any, ...]
    ) -> list[Any]:
        """Returns a list with one item, or with as many as the schema requires."""
        fewest = int(schema.get("minItems", 0))
        first = example[0] if example else None
        try:
            # A bare list may hold ids.
            items = [
                self._sample(schema.get("items"), name or "ids", first, parents) for _ in range(fewest or 1)
            ]
        except LeftOut as error:
            if fewest or not name or error.reason is not Reason.NO_ID:
                raise
            return []  # A parent is created without children, since each child may need its parent first.
        return [item for item in items if item is not None]

    def _is_id(self, name: str) -> bool:
        """Returns whether a field may identify an object, as `user_id` does, or `user` beside /users/{id}."""
        words = split_words(name)
        document = self._document
        if not words or _FREE_TEXT.fullmatch(name) or words[-1] in ("email", "url", "password"):
            return False
        return (
            words[-1] in _ID_WORDS
            or bool(_REFERENCE.fullmatch(words[-1]) or words[0] == "phone")
            or name in document.path_parameters
            or extract_noun(words[-1]) in document.nouns
        )

    def _sample_object(
        self, schema: Mapping[str, Any], example: Mapping[str, Any], parents: tuple[Any, ...]
    ) -> dict[str, Any]:
        """Returns an object without its read-only fields and its optional ids."""
        fields = {}
        required = schema.get("required") or ()
        is_full = self._fields is Fields.ALL or (self._fields is Fields.ALL_IF_NONE_REQUIRED and not required)
        for name, node in (
            dict.fromkeys([*sorted(required), *example]) | (schema.get("properties") or {})
        ).items():
            field = self._document.resolve(node)
            is_wanted = is_full or name in example or _FREE_TEXT.fullmatch(name) or self._get_example(field)
            if not field.get("readOnly") and (name in required or (is_wanted and not self._is_id(name))):
                try:
                    fields[name] = self._sample(node, name, example.get(name), parents)
                except LeftOut as error:
                    if name in required or error.reason is not Reason.NO_SAMPLE:
                        raise
        return {name: value for name, value in fields.items() if value is not None}

    def _list_texts(self, schema: Mapping[str, Any], name: str, example: str, *, is_fixed: bool) -> list[str]:
        """Returns the strings to try. No address is from the document, since the service may use it."""
        format_name = str(schema.get("format"))
        words = set() if is_fixed else {*split_words(name), format_name}
        if "//" in example or words & {"url", "urls", "uri", "website", "link", "endpoint"}:
            return [f"https://{UNIQUE}.invalid"]
        if "@" in example or words & {"email", "emails", "mail", "idn-email", "addresses", "recipients"}:
            return [EMAIL, "{unique:6}@x.example"]
        if format_name == "ipv4":
            return ["192.0.2.1"]  # Reserved for documentation.
        if words & {"host", "hostname", "domain", "server", "addr", "ip", "ipv4", "ipv6"} or (
            not is_fixed and re.fullmatch(r"([\w.-]+\.[a-z]{2,}|\d+(\.\d+){3})(:\d+)?(/.*)?", example)
        ):
            return [f"{UNIQUE}.invalid"]
        if self._is_write and not is_fixed and re.fullmatch(r"\w{8}(-\w{4}){3}-\w{12}", example):
            return ["{uuid}"]
        if is_fixed:
            return [example]
        # A create with the example's name could replace an object that has this name.
        must_be_new = self._is_write and bool(_FREE_TEXT.fullmatch(name))
        texts = [example] if example and not must_be_new else []
        if template := _FORMATS.get(format_name, _FORMATS["date"] if "date" in words else ""):
            text = template.replace("{day}", "2" if words & {"end", "to", "until"} else "1")
            # An example's date may have passed, and its UUID may be in use.
            is_preferred = self._is_write and "{" in template and format_name in _FORMATS
            texts.insert(0 if is_preferred else len(texts), text)
        return [*texts, *list_texts(schema, must_be_new=must_be_new)]
