"""Types are prepared for msgspec in one place, which holds a lock."""

import re
from pathlib import Path

import msgspec
import pytest

import ko_tui
from ko_tui.util import decoders

TYPED_USE = re.compile(
    r"\.Decoder\(|msgspec\.convert\(|\.decode\(.*\btype=|from msgspec import .*\bconvert\b"
)


class Port(msgspec.Struct):
    number: int


def test_no_other_module_gives_a_type_to_msgspec() -> None:
    modules = Path(ko_tui.__file__).parent.rglob("*.py")
    assert [path for path in modules if TYPED_USE.search(path.read_text())] == [Path(decoders.__file__)]


def test_a_type_is_prepared_once() -> None:
    assert decoders.json_decoder(list[Port]) is decoders.json_decoder(list[Port])


def test_values_are_checked() -> None:
    assert decoders.convert({"number": 53}, Port) == Port(53)
    with pytest.raises(msgspec.ValidationError):
        decoders.convert({"number": "dns"}, Port)
