"""The answers to common questions have the facts that the next step needs."""

import json
import shlex

import pytest

from ko_tui.backend.model.names.syntax import join_kinds
from ko_tui.cli.entry import main
from ko_tui.texts.i18n import join

_LOG = "E1201 10:00:00.000000 1 pod.go:50]"


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize(
    ("line", "present", "absent"),
    [
        ("whois netpol -n prod", "prod/np1", "sg1"),
        ("whois svc -n kube-system", "kube-dns", "default/web"),
        ("whois eips", "eip1", "fip1"),
        ("pods db-0 --no-headers", "db-0", "NAMESPACE"),
        ("why subnet ovn-default", "65520", "ovn-central"),
        ("why -n prod pod api", "why prod/api-6b9f7:PORT", "Set by"),
        ("why svc/empty -o yaml", "selector: tier=front-end", "key: unread"),
        ("why prod/db-0 5432 -n default", "-n does not limit the sources", "reach"),
        ("trace client svc/sticky:80", "times out", "retransmission"),
        ("whois netpol -n prod", "allows: TCP 80", "rules:"),
        ("pods kube-ovn-worker2", "node/kube-ovn-worker2", "node//"),
        (f"explain '{_LOG} failed to allocate address: NoAvailableAddress'", "✖ 1x", "▲ 1x"),
        ("why web-0", "diverts in-cluster traffic to the physical", "proxy"),
        ("trace client web:8080", "targetPort", "node//"),
        ("trace 10.16.0.10 10.16.0.11 tcp 80", "vpc2/tenant-a", "tenant-b"),
        (
            f"explain '{_LOG} running [ip6tables]: ip6tables v1.8.7: host/network 10.0.0.0 not found'",
            "family",
            "module",
        ),
        (
            f"explain '{_LOG} failed to get static ip 10.0.0.5, mac , subnet a, err NoAvailableAddress'",
            "whois",
            "full",
        ),
        (
            f"""explain '{_LOG} error syncing net2: admission webhook "a" denied the request: no'""",
            "net2",
            "Cause",
        ),
    ],
)
def test_answer(line: str, present: str, absent: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--demo", *shlex.split(line)]) in (0, 1)
    text = "".join(capsys.readouterr())
    assert present in text
    assert absent not in text


@pytest.mark.parametrize(
    ("words", "joined"),
    [
        ("pod a svc b tcp 80", "pod/a svc/b tcp 80"),
        ("vm b tcp http", "vm b tcp http"),
        ("a job 80", "a job 80"),
    ],
)
def test_a_pod_can_be_named_like_a_kind(words: str, joined: str) -> None:
    assert join_kinds(words.split(), 2) == joined.split()


@pytest.mark.parametrize("release", [None, (3, 5)])
def test_a_diverting_route_comes_before_its_recirculations_and_the_unread_network(
    release: tuple[int, int] | None, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ko_tui.backend.paths.diagnosis.node_rules.ovs_release", lambda *_: release)
    assert main(["--demo", "trace", "web-0", "svc/kubernetes:443", "--json"]) == 3
    assert json.loads(capsys.readouterr().out)["findings"][0]["key"] == "rerouted_out"


def test_the_cause_of_an_empty_service_comes_first(capsys: pytest.CaptureFixture[str]) -> None:
    main(["--demo", "why", "svc/empty"])
    assert "tier=front-end" in capsys.readouterr().out.splitlines()[0]


def test_diagnose_counts_the_blocks_that_it_shows(capsys: pytest.CaptureFixture[str]) -> None:
    main(["--demo", "diagnose"])
    text = capsys.readouterr().out
    assert f"{text.count(' CRITICAL ')} critical, " in text
    assert f" {text.count(' · ') - text.count('Not checked')} info" in text
    assert "…" not in text


@pytest.mark.parametrize(
    ("line", "present"), [("logs deploy/a", "kubectl logs POD"), ("pods -n void", "ko-tui: No pods")]
)
def test_usage_error(line: str, present: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--demo", *line.split()]) == 2
    assert present in capsys.readouterr().err


def test_an_address_without_a_port_leads_to_whois(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--demo", "trace", "client", "10.16.0.99:80"]) == 3
    answer = capsys.readouterr().out
    assert "whois 10.16.0.99" in answer
    assert "MAC" not in answer


def test_joined_chinese_sentences_keep_their_full_stops() -> None:
    assert join(" ", ("已丢弃。", "未检查。")) == "已丢弃。未检查。"


def test_a_reply_that_may_return_from_outside_names_its_route(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--demo", "trace", "node", "kube-ovn-worker2", "web-0:8080"]) == 3
    text = capsys.readouterr().out
    assert "ip4.src == 10.16.0.12" in text and "SNAT" not in text
