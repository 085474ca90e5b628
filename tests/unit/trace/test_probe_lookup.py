"""The probe looks up a name as glibc does with the kubelet's resolv.conf, and stops when it is cancelled."""

import re
from inspect import unwrap
from typing import Any
from unittest.mock import Mock

import msgspec
import pytest

from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.guard.probe import HOST_NAME
from ko_tui.backend.access.kinds.pods import PodSpec
from ko_tui.backend.access.source import Cancel, ExecCancelledError, ExecResult
from ko_tui.backend.commands.trace import attempts, resolver
from ko_tui.backend.commands.trace.attempts import TIMED_OUT, Prober, Response
from ko_tui.ovn.effects import Effect
from tests.unit.scripted_cluster import scripted

CLUSTER, NODE, REFUSING, WEB = "10.96.0.10", "198.51.100.7", "10.16.0.12", "10.96.0.100"
DOMAIN = "svc.other.example"
SHORT, FULL = "web.default", f"web.default.{DOMAIN}"
FILES = {
    "pinger": f"search kube-system.{DOMAIN} {DOMAIN} other.example\nnameserver {CLUSTER}\noptions ndots:5\n",
    "cni": f"search corp.test\nnameserver {NODE}\n",
}


def respond(_type: str, server: str, _port: int, _count: int, name: str) -> list[Response]:
    assert re.fullmatch(HOST_NAME, name)
    reply = "8183 0001 0000 0000 0000"
    if name.endswith(".slow"):
        return [Response(TIMED_OUT, 3000, 1, b"")]
    if server == REFUSING:
        reply = "8185 0001 0000 0000 0000"
    elif name.endswith(".truncated"):
        reply = "8380 0001 0000 0000 0000"
    elif (server, name) == (CLUSTER, FULL):
        reply = "8180 0001 0001 0000 0000 017700 0001 0001 c00c 0001 0001 0000001e 0004 0a600064"
    return [Response("ok", 1, 1, bytes.fromhex(f"0001 {reply}"))]


def own(servers: list[str], *searches: str) -> dict[str, Any]:
    return {"dnsPolicy": "None", "dnsConfig": {"nameservers": servers, "searches": searches}}


@pytest.mark.parametrize(
    ("spec", "name", "verdict"),
    [
        ({}, SHORT, Effect.PASSES),
        ({"dnsPolicy": "Default"}, SHORT, Effect.STOPS),
        ({"hostNetwork": True, "dnsPolicy": "ClusterFirst"}, SHORT, Effect.STOPS),
        ({"hostNetwork": True, "dnsPolicy": "ClusterFirstWithHostNet"}, SHORT, Effect.PASSES),
        (own([CLUSTER], *"abcdefg", DOMAIN), SHORT, Effect.PASSES),
        (own([CLUSTER], "a_b.test", ".", "a." * 125, DOMAIN), SHORT, Effect.PASSES),
        (own([CLUSTER], "truncated", "test"), SHORT, Effect.MAY_STOP),
        (own([REFUSING, REFUSING, REFUSING, CLUSTER]), FULL, Effect.PASSES),
        (own([NODE, CLUSTER]), FULL, Effect.STOPS),
        ({"dnsConfig": {"searches": ["slow"]}}, FULL, Effect.MAY_STOP),
        (
            {"dnsConfig": {"searches": ["slow"], "options": [{"name": "ndots", "value": "2"}]}},
            FULL,
            Effect.PASSES,
        ),
        ({"dnsConfig": {"options": [{"name": "use-vc"}]}}, SHORT, Effect.MAY_STOP),
        ({**own([NODE]), "hostAliases": [{"ip": WEB, "hostnames": [SHORT]}]}, SHORT, Effect.PASSES),
        ({"hostAliases": [{"ip": NODE, "hostnames": [SHORT]}]}, SHORT, Effect.MAY_STOP),
    ],
)
def test_lookup(monkeypatch: pytest.MonkeyPatch, spec: dict[str, Any], name: str, verdict: Effect) -> None:
    pod = Mock(kind="pod", namespace="default", display_key="default/client", containers=[])
    pod.spec = msgspec.convert(spec, PodSpec)
    for function in ("whole_object", "Pod", "find_source", "named_sender", "running_pod"):
        monkeypatch.setattr(resolver, function, lambda *_: pod)
    monkeypatch.setattr(resolver, "tool_container", lambda *_: "pinger")
    cluster = Mock(
        node_container=lambda *_: "cni",
        run=lambda ref, argv, **_: CommandRun(argv, ref, FILES[ref], exit_code=0),
    )
    monkeypatch.setattr(resolver, "_resolve", unwrap(resolver._resolve))
    monkeypatch.setattr(resolver, "find_destination", lambda *_: Mock(ips=(WEB,)))
    monkeypatch.setattr(resolver, "Prober", lambda *_: Mock(send=respond))
    plan = Mock(request=Mock(hostname=name, destination=name), packet=Mock(family=4), dialled=f"{WEB}:80")
    assert resolver.look_up(cluster, plan, Cancel()).verdict is verdict


def test_cancel_ends_the_script_in_the_pod(monkeypatch: pytest.MonkeyPatch) -> None:
    def script(argv: tuple[str, ...]) -> ExecResult | None:
        if "python3" in argv:
            raise ExecCancelledError("Cancelled.")
        return None

    cluster, source = scripted(script)
    monkeypatch.setattr(attempts, "stack_of", lambda *_: Mock(netns=""))
    monkeypatch.setattr(cluster, "node_container", Mock())
    with pytest.raises(ExecCancelledError):
        Prober(cluster, Mock(vm=""), Cancel()).send("tcp", WEB, 80, 99)
    started, (program, *_, pattern) = source.ran
    assert program == "pkill" and re.match(pattern, " ".join(started))
