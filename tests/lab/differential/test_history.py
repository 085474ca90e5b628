"""Histories that a real ovn-northd wrote: a sample of ``python -m tests.lab.differential.history``, and single
cases."""

from __future__ import annotations

import re
import shlex
import time
from bisect import bisect
from collections.abc import Iterator
from contextlib import closing, contextmanager
from functools import partial
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.snapshot.copied_source import CopiedSource
from ko_tui.backend.access.source import PODS
from ko_tui.backend.commands.changes.effect import change_effect
from ko_tui.backend.commands.what_if.ovn_copy import OvnCopy
from ko_tui.backend.commands.when.connection_history import connection_history
from ko_tui.backend.model.database_log.changes import changes_since
from ko_tui.backend.model.database_log.log import DatabaseLog, read_database_log
from ko_tui.backend.paths.trace.request import parse_words
from ko_tui.render.lines import plain
from ko_tui.render.when import connection_history_lines
from ko_tui.util.escaping import utc_time
from tests.lab.differential.history import one_history
from tests.support.history import history, rewritten
from tests.support.lab.topology import NODES, mac
from tests.support.prerequisites import needs_ovn
from tests.support.saved import open_model

START = 1_797_940_000.0
PAIR = "default/client default/server tcp 80"
BLOCK = 'acl-add ovn-default to-lport 1500 "ip4.dst == 10.16.0.11 && tcp.dst == 80" drop'
ALLOW = 'acl-del ovn-default to-lport 1500 "ip4.dst == 10.16.0.11 && tcp.dst == 80"'

pytestmark = needs_ovn


@pytest.mark.parametrize("seed", [0, 2, 9])
def test_when_names_each_change_of_a_connection(seed: int) -> None:
    assert one_history(seed, 40) == []


@contextmanager
def lived(*steps: str, apart: float = 60.0, ahead: float = 0.0) -> Iterator[Cluster]:
    """The saved model after commands of ovn-nbctl, ``apart`` seconds each; the northbound clock is ``ahead``.

    A step that begins with ``sb`` is a command of ovn-sbctl.
    """
    with closing(open_model()) as session:
        began = []
        with OvnCopy(session) as copy:
            for step in steps:
                began.append(time.time_ns() // 10**6)
                if step.startswith("sb "):
                    copy._run(["ovn-sbctl", f"--db=unix:{copy._directory}/db.sock", *step.split()[1:]])
                else:
                    copy.nbctl(shlex.split(step))
            logs = {name: (copy._directory / f"{name}.db").read_bytes() for name in ("nb", "sb")}

        def dated(shift: float, _: int, record: dict[str, Any]) -> dict[str, Any]:
            if "name" not in record:  # the schema
                step = bisect(began, record.get("_date", 0))
                within = min(record["_date"] - began[step - 1], 200) if step else -60_000
                record["_date"] = int((START + step * apart + shift) * 1000) + within
            return record

        for name, log in logs.items():
            known = history(rewritten(log, partial(dated, ahead if name == "nb" else 0.0)))
            session.cache.get(("history", name), partial(DatabaseLog, known))
        yield session


def when(session: Cluster, words: str) -> str:
    return "\n".join(
        map(plain, connection_history_lines(connection_history(session, parse_words(words.split())), START))
    )


def begin_later(session: Cluster, seconds: float) -> None:
    short = read_database_log(session, "sb").history.after(START + seconds)
    session.cache.forget(("history", "sb"))
    session.cache.get(("history", "sb"), partial(DatabaseLog, short))


def test_an_endpoint_of_a_service_that_is_not_the_traced_one_breaks_it() -> None:
    rule = 'ovn-default to-lport 1500 "ip4.dst == 10.16.0.{} && tcp"'
    one, other = rule.format(12), rule.format(13)
    with lived(f"acl-add {one} drop", f"acl-del {one}", f"acl-add {other} drop") as session:
        turns = connection_history(
            session, parse_words(["default/server", "svc/default/web", "tcp", "80"])
        ).states
    assert [(turn.works, round(turn.time - START)) for turn in turns[:3]] == [
        (False, 180),
        (True, 120),
        (False, 60),
    ]


def test_a_connection_that_takes_another_way_was_not_treated_alike() -> None:
    with lived(
        """set Load_Balancer cluster-tcp-loadbalancer 'vips:"10.96.0.100:80"="10.16.0.13:8080"'"""
    ) as session:
        text = when(session, "default/server svc/default/web tcp 80")
    assert (
        text.startswith("▷ Allowed since before")
        and "Service default/web" in text
        and "has not changed" not in text
    )


def test_a_next_hop_whose_mac_is_not_known_is_not_broken() -> None:
    with closing(open_model()) as session:
        text = when(session, "default/dhcp-pod 10.99.0.1 icmp")
    assert text.startswith("? Not checked since") and "new route 10.99.0.0/16" in text


def test_a_repair_that_is_undone_after_a_second_is_a_line() -> None:
    with lived(BLOCK, ALLOW, BLOCK, apart=1.0) as session:
        text = when(session, PAIR)
    assert text.startswith("✖ Fails since") and ", for 1." in text.replace("for 0.", "for 1.")


@pytest.mark.parametrize("port", ["client.default", "server.default"])
def test_a_port_that_is_enabled_for_less_than_the_clock_tolerance_works_then(port: str) -> None:
    steps = [f"lsp-set-enabled {port} {state}" for state in ("disabled", "enabled", "disabled")]
    with lived(*steps, apart=0.5) as session:
        states = connection_history(session, parse_words(PAIR.split())).states
    assert [state.works for state in states] == [False, True, False, True]


def test_a_repair_that_lasts_begins_a_period_however_soon_it_comes() -> None:
    with lived(BLOCK, ALLOW, apart=1.0) as session:
        text = when(session, PAIR)
    periods = re.findall(r"(?m)^. (Allowed|Fails) (since|until)", text)
    assert periods == [("Allowed", "since"), ("Fails", "until"), ("Allowed", "until")]


@pytest.mark.slow
@pytest.mark.parametrize("ahead", [-90.0, 90.0])
def test_the_cause_is_found_when_the_clocks_of_both_databases_differ(ahead: float) -> None:
    others = [f'acl-add ovn-default to-lport 1400 "udp.dst == {port}" drop' for port in (1, 2, 3)]
    with lived(*others, BLOCK, ahead=ahead) as session:
        text = when(session, PAIR)
        lost = change_effect(session, changes_since(session)[0].listed[0]).effects
    assert "tcp.dst == 80" in text and "udp" not in text and "times may be off by 90 s" in text
    assert {each.protocol for one in lost for each in one.traffic} == {"tcp"}


def test_the_effect_of_a_change_is_unknown_before_the_southbound_log_begins() -> None:
    with lived(BLOCK, "sync") as session:
        begin_later(session, 90)
        assert change_effect(session, changes_since(session)[0].listed[0]) is None


def test_a_port_that_changed_its_node_is_a_change() -> None:
    to = f"sb lsp-unbind server.default -- lsp-bind server.default {NODES[2].chassis}"
    with lived(to, BLOCK) as session:
        found = changes_since(session, about="default/server")[0].listed
    assert [(each.object.kind, *map(str, each.parts)) for each in found] == [
        ("Subnet", "ingress now blocks TCP 80 to 10.16.0.11"),
        ("Pod", "moved from kube-ovn-worker to kube-ovn-worker2"),
    ]


def test_the_history_of_a_new_pod_begins_with_its_port() -> None:
    port = 'lsp-add ovn-default server.default -- lsp-set-addresses server.default "{} 10.16.0.11"'
    with lived("lsp-del server.default", port.format(mac("server.default"))) as session:
        assert "Pod default/server: logical port server.default deleted" in when(session, PAIR)
        begin_later(session, 90)
        text = when(session, PAIR)
    assert "Pod default/server was created" in text and "until" not in text and "before" not in text


def with_pod_created_at(session: Cluster, name: str, created: float) -> Cluster:
    """Return the session with another creation time for one of its pods."""
    pod = session.source.get(PODS, "default", name)
    metadata = replace(pod.metadata, creation_timestamp=utc_time(created) or "")
    changed = {(PODS, pod.key): replace(pod, metadata=metadata)}
    databases = {name: session.database(name) for name in ("nb", "sb")}
    copy = Cluster(CopiedSource(session.source, databases, changed), session.options)
    for database in ("nb", "sb"):
        copy.cache.get(("history", database), partial(read_database_log, session, database))
    return copy


@pytest.mark.parametrize("words", [PAIR, "default/server default/client tcp 80"])
def test_the_past_of_a_recreated_pod_is_traced_with_the_addresses_of_that_time(words: str) -> None:
    port = 'lsp-set-addresses server.default "{0}" -- lsp-set-port-security server.default "{0}"'
    earlier = port.format("00:00:00:00:00:99 10.16.0.99")
    with lived(
        earlier, BLOCK.replace("0.11", "0.77"), port.format(f"{mac('server.default')} 10.16.0.11")
    ) as session:
        begin_later(session, 90)
        request = parse_words(words.split())
        with closing(with_pod_created_at(session, "server", START + 179)) as recreated:
            assert {state.works for state in connection_history(recreated, request).states} == {True}
        # For a pod that is older, the same rows are a port with wrong addresses.
        with closing(with_pod_created_at(session, "server", START)) as same:
            assert [state.works for state in connection_history(same, request).states] == [True, False]
