"""What must hold for the demo each time that it is recorded, and what it shows of the real controller."""

import gzip
import json
import re
import shlex
import zipfile
from typing import Any

import pytest

from ko_tui.cli.entry import main
from ko_tui.ovn import DEMO

MAX_BYTES = 1_250_000  # half of it is ofproto/trace for the recorded connections


def run(line: str, capsys: pytest.CaptureFixture[str]) -> tuple[int, Any]:
    status = main(["--demo", *line.split(), "--json"])
    return status, json.loads(capsys.readouterr().out)


def test_it_is_small_and_names_no_folder_or_registry_of_the_lab() -> None:
    assert DEMO.stat().st_size < MAX_BYTES
    with zipfile.ZipFile(DEMO) as archive:
        members = [archive.read(name) for name in archive.namelist()]
    for member in members:
        text = gzip.decompress(member) if member.startswith(b"\x1f\x8b") else member
        assert not re.findall(rb'(?:/tmp|/dev/shm|/home|/root)/[^\s"]*|"image": ?"[^"/]*\.[^"/]*/', text)


def test_the_service_without_endpoints_had_some_at_first(capsys: pytest.CaptureFixture[str]) -> None:
    status, result = run("changes svc/default/empty", capsys)
    assert status == 1 and "removed" in result["changes"][0]["text"][0]


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("policies", "whois policies"),
        ("whois 203.0.113.254", "dhcp-net (10.17.0.0/16)"),
        ("whois 10.17.0.0/16", "pods --subnet dhcp-net"),
        ("pods --subnet dhcp-net -o name", "dhcp-pod"),
        ("why web-0 DNS", "svc/kube-system/kube-dns"),
        ("trace client gateway", "10.16.0.1 for gateway"),
        ("why client API server", "svc/default/kubernetes"),
        (
            "explain 'curl: (7) Failed to connect to 10.96.0.102 port 80'",
            "why 10.96.0.102 tcp 80",
        ),
        ("trace vpc2/tenant-a dns --ovs", "handed to ovn-controller"),
        ("trace client prod/db-0 tcp 22 -v", "blocked by SecurityGroup sg1"),
        ("snapshot show", "demo.kosnap"),
    ],
)
def test_answers(line: str, expected: str, capsys: pytest.CaptureFixture[str]) -> None:
    main(["--demo", *shlex.split(line)])
    assert expected in "".join(capsys.readouterr())
