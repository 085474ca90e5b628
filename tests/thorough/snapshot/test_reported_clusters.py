"""Saved clusters with faults from public reports: each command names the object at fault."""

import tarfile
from pathlib import Path

import pytest

from ko_tui.cli.entry import main
from tests.support.folders import FIXTURES

SNAPSHOTS = FIXTURES / "saved" / "reported.tar.xz"


def run(name: str, command: str, folder: Path) -> None:
    with tarfile.open(SNAPSHOTS) as archive:
        snapshot = archive.extractfile(f"{name}.kosnap")
        assert snapshot is not None
        (folder / "a.kosnap").write_bytes(snapshot.read())
    main(["--snapshot", str(folder / "a.kosnap"), *command.split()])


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize(
    ("name", "command", "wanted"),
    [
        ("port-in-no-group", "status", "vm1"),
        ("service-without-its-vip", "status", "kube-dns"),
        ("port-without-a-pod", "whois 10.16.0.77", "gone-5x7kq"),
        ("egress-gateway-without-policy", "trace default/client 198.51.100.7 icmp", "way-out"),
        ("subnet-never-deleted", "status", "old-net"),
        ("namespace-names-a-gone-subnet", "status", "gone-net"),
    ],
)
def test_the_first_lines_have_the_answer(
    name: str, command: str, wanted: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    run(name, command, tmp_path)
    out = capsys.readouterr().out
    # The lab's own routes cut pods off from DNS. That is critical, so it precedes the first warning.
    first_warning = out.partition(" WARNING ")[2].partition("\n")[0]
    assert wanted in "".join([*out.splitlines()[:4], first_warning])


def test_the_release_of_an_image_with_a_digest_is_its_tag(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    run("image-with-a-digest", "status", tmp_path)
    out = capsys.readouterr().out
    assert "Kube-OVN v1.15.10" in out
    assert "5e" * 20 not in out
