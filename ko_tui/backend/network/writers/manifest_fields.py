"""The fields of a manifest, and the checks that the validation rules are made of."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, Self

from msgspec import Struct

from ko_tui.ovn.addresses import is_plain_address, parse_network
from ko_tui.ovn.packet import MAX_PORT
from ko_tui.texts.i18n import tr

_PORT_NAME = r"(?=.{1,15}$)(?=.*[a-z])[a-z0-9]+(-[a-z0-9]+)*"  # RFC 6335


class InvalidFieldError(Exception):
    """A field breaks a rule. ``problem`` names the field and the rule, without a full stop."""

    def __init__(self, problem: str) -> None:
        super().__init__(problem)
        self.problem = problem


class ManifestField(Struct, frozen=True):
    """A value in a manifest and its path, such as ``spec.ingress[0].ports``.

    The ``check_`` methods raise InvalidFieldError. They accept a field that is not set, so call :meth:`required`
    first for one that must be. A value of the wrong shape, such as a list in place of a mapping, raises TypeError or
    AttributeError.
    """

    path: str
    value: Any
    is_set: bool = True

    def __getitem__(self, name: str) -> ManifestField:
        """Return a field of this mapping. One that is missing, null or empty is not set."""
        value = self.value.get(name)
        return ManifestField(f"{self.path}.{name}".lstrip("."), value, value not in (None, "", [], {}))

    def has(self, name: str) -> bool:
        """Return whether this mapping has a field with a value other than "" and 0, which Go reads as omitted."""
        return self.value.get(name, "") not in ("", 0)

    def entries(self) -> list[ManifestField]:
        """Return the items of this list, or the values of this mapping."""
        if not self.is_set:
            return []
        entries = self.value.items() if isinstance(self.value, dict) else enumerate(self.value)
        return [ManifestField(f"{self.path}[{key}]", value) for key, value in entries]

    def find(self, *paths: str) -> Iterator[ManifestField]:
        """Yield the fields at paths such as ``ingress[].ports[]``, except null ones. ``[]`` is every list item."""
        for path in paths:
            step, _, rest = path.partition(".")
            for field in self._children(step):
                if field.value is None:
                    continue
                if rest:
                    yield from field.find(rest)
                else:
                    yield field

    def _children(self, step: str) -> list[ManifestField]:
        child = self[step.removesuffix("[]")]
        if not step.endswith("[]"):
            return [child]
        return [ManifestField(f"{child.path}[{index}]", item) for index, item in enumerate(child.value or [])]

    @property
    def shown(self) -> object:
        """The value for a message. A string that looks like a number or boolean keeps its quotes."""
        if isinstance(self.value, str) and (self.value.isdecimal() or self.value in ("true", "false")):
            return f'"{self.value}"'
        return self.value

    def required(self) -> Self:
        """Return the field. Raises InvalidFieldError if it is not set."""
        if not self.is_set:
            raise InvalidFieldError(tr("{path} is missing", path=self.path))
        return self

    def check_has_any(self, *names: str) -> None:
        """Check that this mapping has at least one of these fields. An empty selector counts."""
        if all(self.value.get(name) in (None, []) for name in names):
            raise InvalidFieldError(tr("{path} has none of {names}", path=self.path, names=names))

    def check_absent(self) -> None:
        """Check that a field of a later release is not used."""
        if self.is_set:
            raise InvalidFieldError(tr("{path} is not a field in this release", path=self.path))

    def check_choice(self, *choices: str | bool) -> None:
        if self.is_set and self.value not in choices:
            names = [str(choice).lower() if isinstance(choice, bool) else choice for choice in choices]
            raise InvalidFieldError(
                tr("{path} is {value}, not one of {choices}", path=self.path, value=self.shown, choices=names)
            )

    def check_range(self, low: int, high: int) -> None:
        """Check that the value is an integer from ``low`` to ``high``, inclusive."""
        if self.is_set and not (type(self.value) is int and low <= self.value <= high):
            limits = f"{low}-{high}"
            raise InvalidFieldError(
                tr("{path} is {value}, outside {limits}", path=self.path, value=self.shown, limits=limits)
            )

    def check_not_below(self, start: ManifestField) -> None:
        """Check that the end of a range is not lower than its start, which must be a number."""
        if self.is_set and not (isinstance(start.value, int) and self.value >= start.value):
            raise InvalidFieldError(
                tr(
                    "{path} is {value}, lower than {start}",
                    path=self.path,
                    value=self.shown,
                    start=start.value,
                )
            )

    def check_port_number(self) -> None:
        self.check_range(1, MAX_PORT)

    def check_port_number_or_name(self) -> None:
        if self.is_set and not _is_port(self.value):
            raise InvalidFieldError(
                tr(
                    "{path} is {value}, neither a port number nor a port name",
                    path=self.path,
                    value=self.shown,
                )
            )

    def check_pattern(self, pattern: str) -> None:
        """Check that the value is a string, and that all of it matches a regular expression."""
        if not self.is_set:
            return
        if not isinstance(self.value, str):
            raise InvalidFieldError(
                tr("{path} is {value}, which needs quotes", path=self.path, value=self.value)
            )
        if not re.fullmatch(pattern, self.value):
            raise InvalidFieldError(
                tr("{path} has the invalid value {value}", path=self.path, value=self.shown)
            )

    def check_lower_case(self) -> None:
        if self.is_set and self.value != self.value.lower():
            raise InvalidFieldError(
                tr("{path} is {value}, with upper-case letters", path=self.path, value=self.shown)
            )

    def check_length(self, limit: int) -> None:
        """Check that this list has at most ``limit`` items."""
        if self.is_set and len(self.value) > limit:
            raise InvalidFieldError(tr("{path} has more than {limit} items", path=self.path, limit=limit))

    def check_distinct(self, *names: str) -> None:
        """Check that no two items of this list have the same values in all these fields."""
        keys = [str([item.get(name) for name in names]) for item in self.value]
        if len(set(keys)) < len(keys):
            raise InvalidFieldError(
                tr("{path} has two items with the same {names}", path=self.path, names=names)
            )

    def check_address(self) -> None:
        self._check_form(is_plain_address(str(self.value)), tr("an IP address"))

    def check_cidr(self) -> None:
        self._check_form(_is_cidr(str(self.value)), tr("a CIDR"))

    def check_address_or_cidr(self) -> None:
        text = str(self.value)
        self._check_form(is_plain_address(text) or _is_cidr(text), tr("an IP address or a CIDR"))

    def check_addresses(self) -> None:
        """Check that the value is IP addresses, separated by commas."""
        self._check_form(
            all(map(is_plain_address, str(self.value).split(","))), tr("one or more IP addresses")
        )

    def check_cidrs(self) -> None:
        """Check that the value is CIDRs, separated by commas."""
        self._check_form(all(map(_is_cidr, str(self.value).split(","))), tr("one or more CIDRs"))

    def _check_form(self, is_valid: bool, form: str) -> None:
        if self.is_set and not is_valid:
            raise InvalidFieldError(
                tr("{path} is {value}, not {form}", path=self.path, value=self.shown, form=form)
            )


def _is_port(value: object) -> bool:
    if isinstance(value, int):
        return 1 <= value <= MAX_PORT
    return bool(re.fullmatch(_PORT_NAME, str(value)))


def _is_cidr(text: str) -> bool:
    """Return whether a text is an address with a prefix length. Host bits may be set, as in Go."""
    return parse_network(text) is not None and text.rpartition("/")[2].isdecimal()
