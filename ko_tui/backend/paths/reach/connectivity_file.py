"""Read a file of connectivity tests: who must connect to what, and who must not (docs/network-tests.md)."""

from __future__ import annotations

import re
import tomllib
from collections.abc import Iterator, Mapping
from itertools import chain, repeat
from pathlib import Path
from typing import Any

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.paths.trace.request import TraceRequest, check_request, parse_words, port_required
from ko_tui.errors import UsageError, reason_of
from ko_tui.i18n import N_, tr
from ko_tui.ovn.packet import PORT_PROTOCOLS, is_address
from ko_tui.util.escaping import check_nesting_depth
from ko_tui.util.regex import regex

_LIST_KEYS = ("to", "allow", "deny", "skip")
_TEST_KEYS = ("name", *_LIST_KEYS)
_TOML_KEY = regex(r"""\s*\[*\s*["']?([\w/-]+)["']?\s*[\]=.]""")
_ALL_PORTS = regex(r"(.+?)\s+all(?:\s+family=([46]))?", re.IGNORECASE)
_DESTINATION = regex(r"(?P<name>.+?)(?P<packet>\s+(?:tcp|udp|sctp|icmp)\b.*)?", re.IGNORECASE)


class InvalidTestsError(UsageError):
    """The file of tests is invalid."""

    title = N_("Invalid test file")


class ConnectivityTest(Struct, frozen=True):
    """The sources in ``allow`` must reach ``to``, those in ``deny`` must not, and those in ``skip`` are ignored.

    With ``endpoints``, the test is instead that only these pods are behind the Service ``to``. All values are as in
    the file. ``places`` has the ``FILE:LINE`` of each key, and that of the test itself under "".
    """

    name: str
    to: tuple[str, ...]
    allow: tuple[str, ...] = ()
    deny: tuple[str, ...] = ()
    skip: tuple[str, ...] = ()
    endpoints: tuple[str, ...] = ()
    places: Mapping[str, str] = field(default_factory=dict)


class _Section(Struct, frozen=True):
    """A part of a file: from one ``[[test]]`` to the next, or above the first. ``key_lines`` has its keys."""

    file_name: str
    first_line: int
    key_lines: dict[str, int] = field(default_factory=dict)

    def place(self, key: str = "") -> str:
        """Return the ``FILE:LINE`` of a key, or else of the section."""
        return f"{self.file_name}:{self.key_lines.get(key, self.first_line)}"


def read_tests(path: Path) -> list[ConnectivityTest]:
    """Return the tests in a file. Raises InvalidTestsError."""
    try:
        text = path.read_text(encoding="utf-8")
    except FileNotFoundError:
        raise InvalidTestsError(
            tr("{path} does not exist.", path=path),
            tr("ko-tui test --write {path} creates one from the current state.", path=path),
        ) from None
    except (OSError, UnicodeDecodeError) as error:
        raise InvalidTestsError(
            tr("{path} cannot be read: {error}.", path=path, error=reason_of(error))
        ) from error
    return parse_tests(text, path.name)


def parse_tests(text: str, file_name: str) -> list[ConnectivityTest]:
    """Return the tests in a TOML text. Raises InvalidTestsError with the line, the value and the correction."""
    content = _parse_toml(text, file_name)
    sections = _sections(text, file_name)
    for key in content:
        if key not in ("test", "endpoints"):
            raise InvalidTestsError(
                tr("{place}: unknown key {key!r}.", place=_section_with(sections, key).place(key), key=key),
                tr("Begin each test with [[test]]."),
            )
    tables = content.get("test")
    if not tables or not isinstance(tables, list) or not all(isinstance(table, dict) for table in tables):
        raise InvalidTestsError(
            tr("{origin} has no tests.", origin=file_name), tr("Begin each test with [[test]].")
        )
    headers = chain(sections[1:], repeat(_Section(file_name, 1)))  # inline tables have no header
    tests = [_parse_test(table, section) for table, section in zip(tables, headers, strict=False)]
    return [*tests, *_endpoint_tests(content.get("endpoints", {}), _section_with(sections, "endpoints"))]


def _parse_toml(text: str, file_name: str) -> dict[str, Any]:
    try:
        return check_nesting_depth(tomllib.loads(text))
    except (tomllib.TOMLDecodeError, RecursionError) as error:
        raise InvalidTestsError(
            tr("{origin}: {error}.", origin=file_name, error=reason_of(error)),
            tr("It must be TOML, with strings in quotes."),
        ) from error


def _sections(text: str, file_name: str) -> list[_Section]:
    """Find the line of each key, which tomllib does not report."""
    sections = [_Section(file_name, 1)]
    for number, line in enumerate(text.splitlines(), 1):
        if line.replace(" ", "").startswith("[[test]]"):
            sections.append(_Section(file_name, number))
        elif key := _TOML_KEY.match(line):
            sections[-1].key_lines.setdefault(key[1], number)
    return sections


def _section_with(sections: list[_Section], key: str) -> _Section:
    return next((section for section in sections if key in section.key_lines), sections[0])


def _parse_test(table: Mapping[str, Any], section: _Section) -> ConnectivityTest:
    for key in table:
        if key not in _TEST_KEYS:
            raise InvalidTestsError(
                tr("{place}: unknown key {key!r}.", place=section.place(key), key=key),
                tr("The keys are {keys}.", keys=_TEST_KEYS),
            )
    lists = {key: _strings(table[key], key, section) for key in _LIST_KEYS if key in table}
    name = table.get("name", ", ".join(lists.get("to", ())))
    if not isinstance(name, str):
        raise InvalidTestsError(
            tr("{place}: name must be a quoted string, not {name!r}.", place=section.place("name"), name=name)
        )
    if "to" not in lists:
        raise InvalidTestsError(
            tr("{place}: the test {name!r} has no destination.", place=section.place(), name=name),
            tr('Add to = "svc/NAMESPACE/NAME:PORT".'),
        )
    test = ConnectivityTest(name, places={key: section.place(key) for key in ("", *table)}, **lists)
    _check_test(test)
    return test


def _check_test(test: ConnectivityTest) -> None:
    if not test.allow and not test.deny:
        raise InvalidTestsError(
            tr(
                "{place}: the test {name!r} has neither allow nor deny.",
                place=test.places[""],
                name=test.name,
            ),
            tr('Add allow = "NAMESPACE/*" for sources that must connect, or deny for those that must not.'),
        )
    for text in test.to:
        try:
            _check_destination(test, text)
        except UsageError as error:
            raise InvalidTestsError(
                tr(
                    "{place}: to = {text!r}: {problem}",
                    place=test.places["to"],
                    text=text,
                    problem=error.what,
                ),
                error.next_step,
            ) from error


def _check_destination(test: ConnectivityTest, text: str) -> None:
    name, _ = parse_all_ports(text)
    if not name:
        parse_destination(text)
    elif test.allow:
        raise UsageError(
            tr("A test of all ports cannot have allow."), tr("Use skip for the sources that may connect.")
        )
    elif is_address(name) or name.startswith(("svc/", "service/")):
        raise UsageError(
            tr("A test of all ports needs pods or nodes."), tr('For example: to = "prod/* all".')
        )


def parse_all_ports(text: str) -> tuple[str, int]:
    """Return the selector and IP family of ``prod/* all [family=6]``; "" and 0 for any other destination."""
    parts = _ALL_PORTS.fullmatch(text)
    return (parts[1], int(parts[2] or 0)) if parts else ("", 0)


def _endpoint_tests(table: Any, section: _Section) -> Iterator[ConnectivityTest]:
    """Yield a test for each Service in the table ``[endpoints]``."""
    if not isinstance(table, dict):
        raise InvalidTestsError(
            tr("{place}: endpoints must be a table.", place=section.place("endpoints")),
            tr('Write [endpoints], and below it "svc/NAMESPACE/NAME" = "NAMESPACE/WORKLOAD".'),
        )
    for service, pods in table.items():
        place = section.place(service)
        if not service.startswith("svc/"):
            raise InvalidTestsError(
                tr("{place}: {service!r} is not a Service.", place=place, service=service),
                tr('Use "svc/NAMESPACE/NAME" = "NAMESPACE/WORKLOAD".'),
            )
        yield ConnectivityTest(
            tr("Endpoints of {service}", service=service),
            to=(service,),
            endpoints=_strings(pods, service, section),
            places=dict.fromkeys(("", "to", "endpoints"), place),
        )


def _strings(value: Any, key: str, section: _Section) -> tuple[str, ...]:
    """Return the value of a key that takes a string or a list of strings. Raises InvalidTestsError."""
    items = [value] if isinstance(value, str) else value
    if (
        not items
        or not isinstance(items, list)
        or not all(isinstance(item, str) and item.strip() for item in items)
    ):
        raise InvalidTestsError(
            tr(
                "{place}: {key} must be a quoted string or a list of them, not {value!r}.",
                place=section.place(key),
                key=key,
                value=value,
            )
        )
    return tuple(item.strip() for item in items)


def parse_destination(text: str) -> tuple[str, TraceRequest]:
    """Return the selector and the packet of a destination. Raises UsageError.

    Examples: ``prod/api tcp 80``, ``svc/prod/api:http``, ``8.8.8.8``.
    """
    parts = _DESTINATION.fullmatch(text.strip())
    assert parts is not None, "the name matches any text"
    name = parts["name"]
    packet = (parts["packet"] or "").lower().split()
    if is_address(name) or name.startswith("["):
        request = parse_words(["source", name, *packet])
        return request.destination, request
    name, colon, port = name.partition(":")
    if not name or (colon and not port):
        raise UsageError(tr("The name or the port is missing."), tr("Use svc/NAMESPACE/NAME:PORT."))
    request = replace(parse_words(["source", f"destination{colon}{port}", *packet]), destination=name)
    has_port = request.dst_port or request.port_name or name.startswith("svc/")
    if request.protocol in PORT_PROTOCOLS and not has_port:  # here, the error can name its line
        raise port_required(request.protocol)
    return name, check_request(request)


def format_destination(request: TraceRequest) -> str:
    """Return the destination of a request in the form that :func:`parse_destination` reads."""
    port = str(request.dst_port or request.port_name or "")
    family = f"family={request.family}" if request.family else ""
    return " ".join(filter(None, (request.destination, str(request.protocol), port, family)))
