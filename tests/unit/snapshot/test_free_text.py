"""Redaction leaves out free text, even if it has only common words and short numbers."""

import json
import re
from pathlib import Path
from random import Random
from typing import Any

import pytest

from ko_tui.backend.access.snapshot.archive import FORMAT, SavedRun, SnapshotManifest, write_archive
from ko_tui.backend.commands.snapshot.redaction.objects import redact_object
from ko_tui.backend.commands.snapshot.redaction.outputs import line_redactor
from ko_tui.backend.commands.snapshot.redaction.text import TextRedactor
from ko_tui.ovn.ovsdb.writer import file_record
from tests.support.recordings import FOLDER
from tests.support.redaction import all_text, redact

TEXT = "pin 48213 pw=admin1234 card 4111 1111 1111 1111"
SECRET = re.compile(r"\b(?:48213|admin1234|4111)\b")


def redacted_snapshot(folder: Path, command: str = "true", output: str = "", transaction: Any = None) -> str:
    """Return the text of a redacted snapshot with one command, whose stderr has TEXT, and one transaction."""
    with write_archive(folder / "plain") as writer:
        out, err = writer.add("exec/1.out", output.encode()), writer.add("exec/1.err", TEXT.encode())
        writer.runs.append(
            SavedRun("default", "pod", "", tuple(command.split()), exit_code=0, out=out, err=err)
        )
        bodies = (b"{}", json.dumps(transaction or {}).encode())
        writer.add("db/nb.db", b"".join(part for body in bodies for part in file_record([body])))
        writer.finish(SnapshotManifest(FORMAT, "2027-01-01T00:00:00Z"))
    redact(folder / "plain", folder / "redacted")
    return all_text(folder / "redacted")


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize(
    ("command", "output"),
    [
        ("iptables-save", f'-A INPUT -m comment --comment "{TEXT}" -j DROP'),
        ("iptables-save", f'-A INPUT -m comment --comment "a \\"\n-A {TEXT}" -j DROP'),
        ("iptables-save", f'-A INPUT -m comment --comment "kubernetes service portals {TEXT}" -j DROP'),
        ("iptables-save", '-A INPUT -m comment --comment "default/admin1234:48213 cluster IP" -j DROP'),
        ("iptables-save", f'-A INPUT -m string --string "{TEXT}" --algo bm -j DROP'),
        ("iptables-save", f'-A INPUT -j DROP\n-A INPUT -m comment --comment "{TEXT}'),
        ("ip6tables-nft -S", "-A INPUT -m comment --comment admin1234 -j DROP"),
        ("ip6tables-save", "-A INPUT -j NFLOG --nflog-prefix  48213\n-A INPUT -j DROP"),
        ("ipset save", f'add a 10.0.0.1 comment "a\\"\nadd drop 10.0.0.2 comment "{TEXT}"'),
        ("nft -j", json.dumps({"comment": f'"{TEXT}', "expr": [{"log": {"prefix": TEXT}}, {"drop": None}]})),
        ("ip addr show", f"1: lo: <UP>\n    alias {TEXT}\n{TEXT}\n2: drop: <UP>"),
        ("tc filter show", f"action order 1: Simple <{TEXT}>\naction drop"),
        ("ovn-nbctl show", f"switch 1 ({TEXT}) (aka admin1234)\n    port {TEXT}\n    port drop"),
        ("ovn-trace", f" 4. ls_in_acl: ip4 /* {TEXT} */, priority 1, uuid 1\n    drop;"),
        ("ovs-vsctl list", f'name : "{TEXT}"\nexternal_ids : {{"{TEXT}"=true, vendor="{TEXT}", type=drop}}'),
        ("kubectl logs", f'2027-01-01T00:00:00Z|00001|acl_log|INFO|name="{TEXT}", verdict=drop'),
    ],
)
def test_in_the_output_of_a_tool(command: str, output: str, tmp_path: Path) -> None:
    text = redacted_snapshot(tmp_path, command, output)
    assert SECRET.findall(text) == []
    assert "drop" in text


def test_in_a_database(tmp_path: Path) -> None:
    settings = ["map", [["vendor", "pw=admin1234"], [TEXT, ""]]]
    row = {"name": TEXT, "actions": f'log(name="{TEXT}"); drop;', "external_ids": settings}
    text = redacted_snapshot(tmp_path, transaction={"_comment": "admin1234", "ACL": {"1": row}})
    assert SECRET.findall(text) == []
    assert "drop;" in text


def test_in_an_object() -> None:
    annotations = {"nginx.ingress.kubernetes.io/pin": "48213", "ovn.kubernetes.io/vpc": TEXT}
    item = {"metadata": {"annotations": annotations}, "spec": {"corefile": TEXT}, "status": {"message": TEXT}}
    assert SECRET.findall(str(redact_object(TextRedactor(Random(1)), item))) == []


@pytest.mark.parametrize(
    "name", ["kube-ovn.iptables", "kube-proxy.iptables", "kube-proxy.nft", "ufw.iptables"]
)
def test_the_comments_of_known_programs_stay(name: str) -> None:
    redactor = TextRedactor(Random(1))
    redactor.survey('"name":"ovn-default","name":"join","name":"central"')
    rules = (FOLDER.parent / "node_rules" / name).read_text()
    assert line_redactor(["iptables-save"])(redactor, rules) == redactor.text(rules)


@pytest.mark.parametrize(
    ("command", "line"),
    [
        ("iptables-save", '-A INPUT -m comment --comment "default/server-123 has no endpoints" -j REJECT'),
        (
            "kubectl logs",
            "E0112 07:00:30.000000 712 pod.go:507] server-123: 127.0.0.1:6641 failed in 1200 ms",
        ),
    ],
)
def test_names_of_the_cluster_and_measurements_stay(command: str, line: str) -> None:
    redactor = TextRedactor(Random(1))
    redactor.survey('{"name":"server-123","namespace":"default"}')
    assert line_redactor(command.split())(redactor, line) == line
