"""Splits the JSON of an export into records. The text of each value is kept, so that it can be copied exactly."""
import dataclasses
import json
import re
from typing import Any, Iterator, NoReturn

REQUIRED: Any = object()


class Unusable(Exception):
    """The export cannot be read any further. `at` is the offset of the error in the export's text, or None."""

    def __init__(self, cause: str, at: int | None = None) -> None:
        super().__init__(cause)
        self.at = at


class Invalid(Exception):
    """A single record cannot be converted to a change. The rest of the export is still readable."""


@dataclasses.dataclass
class Row:
    """An object of the export: a record, or a page that holds an array of records."""
    at: int
    number: int = 0  # the record's number, starting at 1; 0 for a page
    in_array: bool = False
    label: str = ""  # identifies the record in its source system
    values: dict[str, Any] = dataclasses.field(default_factory=dict)
    texts: dict[str, str] = dataclasses.field(default_factory=dict)

    def get(self, name: str, kind: type, default: Any = REQUIRED) -> Any:
        """Returns a member of the given type, or `default` if it is missing or null."""
        value = self.values.get(name)
        if value is None and default is not REQUIRED:
            return default
        if kind is int and isinstance(value, str) and re.fullmatch("-?[0-9]{1,20}", value):
            return int(value)  # protobuf's JSON has 64-bit numbers in quotes
        if type(value) is not kind:
            wanted = {str: "a string", int: "an integer", list: "an array", dict: "an object", bool: "true or false"}
            raise Invalid("%r is not %s; correct it" % (name, wanted[kind]))
        return value


class Scanner:
    # NUL counts as whitespace because the nats CLI writes it after each object. The byte-order mark counts because
    # it can occur in the middle of concatenated files.
    WHITESPACE = frozenset(" \t\r\n\0\ufeff")

    def __init__(self, text: str) -> None:
        self.text, self.at, self.count = text, 0, 0
        self.decoder = json.JSONDecoder(parse_constant=lambda name: self.fail("%s is not a JSON value" % name))

    def fail(self, cause: str) -> NoReturn:
        rest = self.text[self.at:self.at + 30].rstrip("\0 \r\n")
        if cause.startswith("Unterminated string") or (self.at + 30 >= len(self.text) and not re.search("[]}]", rest)
                                                       and self.text.lstrip()[:1] in ("[", "{")):
            raise Unusable("the export ends in the middle of a record; export it again", self.at)
        raise Unusable("this is not the JSON that was expected (%s) at %r; correct the line, or export again with "
                       "nothing but the command's standard output in the file" % (cause, rest), self.at)

    def peek(self) -> str:
        while (found := self.text[self.at:self.at + 1]) in self.WHITESPACE:
            self.at += 1
        return found

    def take(self, *allowed: str) -> str:
        found = self.peek()
        if found not in allowed:
            self.fail("Expecting " + " or ".join(map(repr, allowed)))
        self.at += 1
        return found

    def value(self) -> tuple[Any, str]:
        self.peek()
        start = self.at
        try:
            value, self.at = self.decoder.raw_decode(self.text, start)
        except json.JSONDecodeError as error:
            self.at = error.pos
            self.fail(error.msg.removesuffix(" at"))
        except (RecursionError, ValueError) as error:
            raise Unusable("a value is nested too deeply or has too long a number; remove it", start) from error
        return value, self.text[start:self.at]

    def items(self, opening: str, closing: str) -> Iterator[None]:
        """Yields once before each item of an array or object. The caller must then read the item."""
        self.take(opening)
        if self.peek() == closing:
            self.take(closing)
            return
        yield
        while self.take(",", closing) == ",":
            yield

    def array(self) -> Iterator[Row]:
        for _ in self.items("[", "]"):
            yield from self.object("", True)

    def object(self, array_name: str, in_array: bool) -> Iterator[Row]:
        self.peek()
        row = Row(self.at, in_array=in_array)
        for _ in self.items("{", "}"):
            if self.peek() != '"':
                self.fail("Expecting a name in double quotes")
            name, _ = self.value()
            self.take(":")
            if name in row.values:
                raise Unusable("an object has the member %r twice; remove one" % name, self.at)
            if array_name and name == array_name and self.peek() == "[":
                row.values[name] = []
                yield from self.array()
            else:
                row.values[name], row.texts[name] = self.value()
        if not array_name or array_name not in row.values:
            self.count += 1
            row.number = self.count
        yield row

    def rows(self, array_name: str = "") -> Iterator[Row]:
        """Yields each record, whether it is at the top level, in an array, or in the member `array_name` of a page.
        A page is yielded after its records."""
        while self.peek():
            yield from self.array() if self.peek() == "[" else self.object(array_name, False)
