"""The read-only admission policy, evaluated as CEL, on the guard's lists of allowed and refused commands."""

import shlex

import pytest

from ko_tui.backend.access.guard.expressions import SEPARATOR
from ko_tui.backend.access.replicas.row_query import RowQuery, query_argv
from tests.support.admission import ALLOWED, LIMIT, OTHER, QUERY, READER, REFUSED, as_sent, policies
from tests.support.lab.api.admission import Admission

__all__ = ["policies"]


ADMITTED = [
    *(words for words in ALLOWED if words not in QUERY and words[0] != "tcpdump"),
    ("timeout", "-k", "2", "30", "ovn-trace", "--ct=new", "ovn-default", 'inport=="a"'),
    query_argv([RowQuery("sb", "Port_Binding", ("mac",), ('logical_port="a.b"',))]),
]


@pytest.mark.sample(cases=25)
@pytest.mark.parametrize("words", ADMITTED)
def test_what_the_client_runs_is_admitted(policies: dict[str, Admission], words: tuple[str, ...]) -> None:
    assert policies["read-only"].admits({"command": as_sent(words)}, READER), shlex.join(words)


@pytest.mark.sample(cases=25)
@pytest.mark.parametrize("words", REFUSED)
def test_the_rest_is_denied_to_readers_only(policies: dict[str, Admission], words: tuple[str, ...]) -> None:
    assert not policies["read-only"].admits({"command": as_sent(words)}, READER), shlex.join(words)
    assert policies["read-only"].admits({"command": as_sent(words)}, OTHER)


def test_input_terminals_and_hidden_words_are_denied(policies: dict[str, Admission]) -> None:
    policy = policies["read-only"]
    show = {"command": [*LIMIT, "ovn-nbctl", "show"]}
    assert policy.admits(show, READER)
    assert not policy.admits({**show, "stdin": True}, READER)
    assert not policy.admits({**show, "tty": True}, READER)
    assert not policy.admits({}, READER)
    assert not policy.admits(show, READER, "attach")
    assert not policy.admits({"command": [*LIMIT, "ovn-nbctl", f"show{SEPARATOR}--{SEPARATOR}show"]}, READER)
    assert not policy.admits({"command": [*LIMIT, "ovn-nbctl", "show\nx"]}, READER)
