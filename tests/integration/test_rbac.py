"""The tests of ``tests/thorough/guard/test_rbac.py`` that take long."""

from __future__ import annotations

import shlex

from ko_tui.backend.access.guard.expressions import SEPARATOR
from ko_tui.backend.access.replicas.row_query import RowQuery, query_argv
from tests.support.admission import ALLOWED, LIMIT, OTHER, QUERY, READER, REFUSED, as_sent, policies
from tests.support.lab.api.admission import Admission

__all__ = ["policies"]


def test_the_admission_policy_admits_what_the_client_runs(policies: dict[str, Admission]) -> None:
    sample = [w for w in ALLOWED if w not in QUERY and w[0] != "tcpdump"][::6]
    sample.append(("timeout", "-k", "2", "30", "ovn-trace", "--ct=new", "ovn-default", 'inport=="a"'))
    sample.append(query_argv([RowQuery("sb", "Port_Binding", ("mac",), ('logical_port="a.b"',))]))
    for words in sample:
        assert policies["read-only"].admits({"command": as_sent(words)}, READER), shlex.join(words)


def test_the_admission_policy_denies_the_rest(policies: dict[str, Admission]) -> None:
    policy = policies["read-only"]
    for words in REFUSED[::12]:
        assert not policy.admits({"command": as_sent(words)}, READER), shlex.join(words)
        assert policy.admits({"command": as_sent(words)}, OTHER)
    show = {"command": [*LIMIT, "ovn-nbctl", "show"]}
    assert policy.admits(show, READER)
    assert not policy.admits({**show, "stdin": True}, READER)
    assert not policy.admits({**show, "tty": True}, READER)
    assert not policy.admits({}, READER)
    assert not policy.admits(show, READER, "attach")
    assert not policy.admits({"command": [*LIMIT, "ovn-nbctl", f"show{SEPARATOR}--{SEPARATOR}show"]}, READER)
    assert not policy.admits({"command": [*LIMIT, "ovn-nbctl", "show\nx"]}, READER)
