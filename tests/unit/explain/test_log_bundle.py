"""``ko-tui explain`` on the folder of ``kubectl ko log``, on archives of it, and on rotated logs."""

import bz2
import gzip
import lzma
import shutil
import tarfile
from pathlib import Path
from random import Random

import pytest

from ko_tui.backend.commands.explain.inputs import explain_path
from ko_tui.backend.commands.explain.log_bundle import FirstFailure
from ko_tui.cli.entry import main
from ko_tui.errors import UsageError
from ko_tui.util.input_files import MAX_HEADER_BYTES
from tests.support.file_forms import tarred

NO_ENCAP = b"2026-01-01T00:05:00.000Z|00001|chassis|INFO|Need to specify an encap type and ip\n"
ROTATED = "n2/kube-ovn/kube-ovn-controller.log.2.gz"
FILES = {
    "n1/ovn/ovn-controller.log": NO_ENCAP,
    "n1/ovn/ovn-northd.log.1": b"2025-12-30T10:00:00Z|00001|timeval|WARN|Unreasonably long 9ms poll interval\n",
    "n1/linux/route.log": b"default via 192.0.2.1 dev eth0\n",
    ROTATED: gzip.compress(b"E1231 23:59:00.000000 7 pod.go:1] NoAvailableAddress\n"),
}


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    for name, content in FILES.items():
        path = tmp_path / "kubectl-ko-log" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
    return tmp_path / "kubectl-ko-log"


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("form", ["", "tar", "gztar", "xztar", "bztar", "zip"])
def test_the_first_failure_of_all_files_is_on_top(
    folder: Path, form: str, capsys: pytest.CaptureFixture[str]
) -> None:
    path = shutil.make_archive(str(folder), form, folder) if form else str(folder)
    findings = explain_path(Path(path)).findings
    assert [item.facts["message"] for item in findings if item.key == FirstFailure.key] == [
        "no_free_address",
        "slow",
    ]
    assert main(["explain", path]) == 0
    out = capsys.readouterr().out
    assert ROTATED in out.splitlines()[0] and "linux/route.log" in out


def test_a_truncated_log_is_read_up_to_the_damage(tmp_path: Path) -> None:
    path = tmp_path / "ovn-controller.log.1.gz"
    path.write_bytes(gzip.compress(NO_ENCAP * 50)[:-10])
    assert [finding.key for finding in explain_path(path).findings] == [
        FirstFailure.key,
        "explain.skipped",
    ]


@pytest.mark.parametrize("suffix", ["xz", "bz2"])
def test_a_compressed_log_is_read(tmp_path: Path, suffix: str, capsys: pytest.CaptureFixture[str]) -> None:
    path = tmp_path / f"controller.{suffix}"
    path.write_bytes(lzma.compress(NO_ENCAP) if suffix == "xz" else bz2.compress(NO_ENCAP))
    for target in (path, tmp_path):
        assert main(["explain", str(target)]) == 0
        assert "no tunnel address" in capsys.readouterr().out
    path.write_bytes(path.read_bytes()[:20])
    with pytest.raises(UsageError):
        explain_path(path)


def test_links_are_not_followed(folder: Path, tmp_path: Path) -> None:
    links = tmp_path / "links"
    links.mkdir()
    (links / "a.log").symlink_to(folder / "n1/ovn/ovn-controller.log")
    (links / "n1").symlink_to(folder / "n1")
    result = explain_path(links)
    assert not result.ok and ["is a link" in each.title for each in result.findings] == [True, True]
    assert not explain_path(Path(shutil.make_archive(str(links), "tar", links))).ok


def test_a_damaged_header_is_not_the_end_of_an_archive(folder: Path, tmp_path: Path) -> None:
    archive = Path(shutil.make_archive(str(tmp_path / "logs"), "tar", folder))
    with tarfile.open(archive) as listed:
        offset = listed.getmembers()[-1].offset
    content = archive.read_bytes()
    for damaged in (content[:offset] + b"x" * 200 + content[offset + 200 :], content[: offset + 100]):
        archive.write_bytes(damaged)
        assert any("damaged or truncated" in each.title for each in explain_path(archive).findings)


def test_a_text_that_names_a_folder_does_not_open_it(folder: Path) -> None:
    (folder / "text").write_text(str(folder))
    assert main(["explain", str(folder / "text")]) == 1


def test_logs_without_problems_differ_from_no_logs(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (logs := tmp_path / "logs").mkdir()
    assert main(["explain", str(logs)]) == 1
    without_logs = capsys.readouterr().out
    (logs / "a.log").write_text("I0101 00:00:00.000000 7 a.go:1] started\n")
    assert main(["explain", str(logs)]) == 0
    assert capsys.readouterr().out not in ("", without_logs)


def test_an_oversized_header_is_refused(tmp_path: Path) -> None:
    with tarfile.open(tmp_path / "a.tar", "w") as archive:
        archive.addfile(tarfile.TarInfo("a" * 2 * MAX_HEADER_BYTES))
    with pytest.raises(UsageError):
        explain_path(tmp_path / "a.tar")


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize(
    ("lines", "first"),
    [
        ("wait ready", None),
        ("wait ready full", 2),
        ("wait full ready", 1),
        ("wait ready wait", 2),
        ("wait full", 0),
        ("ping ready", None),
        ("ping other", 0),
    ],
)
def test_a_startup_wait_that_ended_is_not_the_first_failure(
    tmp_path: Path, lines: str, first: int | None
) -> None:
    texts = {
        "wait": "no ovn0 address for node n1, please check kube-ovn-controller logs",
        "ping": "10.0.0.2 network not ready after 3 ping to gateway 10.0.0.1",
        "ready": "10.0.0.2 network ready after 4 ping, gw 10.0.0.1",
        "other": "110.0.0.2 network ready after 1 ping, gw 110.0.0.1",
        "full": "NoAvailableAddress",
    }
    log = (f"I0101 10:00:0{n}.000000 7 a.go:1] {texts[name]}\n" for n, name in enumerate(lines.split()))
    (tmp_path / "cni.log").write_text("".join(log))
    times = [item.facts["time"] for item in explain_path(tmp_path).findings]
    assert times == ([] if first is None else [f"01-01 10:00:0{first}"])


def test_a_trace_beside_logs_is_explained_under_its_name(
    folder: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    trace = 'ingress(dp="a", inport="b")\n---\n'
    trace += " 0. ls_in_check_port_sec (northd.c:1): 1, priority 50, uuid 57337153\n    drop;\n"
    (folder / "trace.txt").write_text(trace)
    result = explain_path(folder)
    assert [(section.kind, section.file) for section in result.sections] == [("trace", "trace.txt")]
    assert main(["explain", str(folder)]) == 0
    out = capsys.readouterr().out
    assert ROTATED in out and "trace.txt: " in out and "ls_in_check_port_sec" in out


def test_the_logs_before_the_damage_of_an_archive_are_read(tmp_path: Path) -> None:
    path = tmp_path / "logs.tgz"
    path.write_bytes(gzip.compress(tarred({"a.log": NO_ENCAP, "b.log": Random(0).randbytes(50_000)}))[:-9000])
    first, *notes = explain_path(path).findings
    assert first.facts["file"] == "a.log" and "logs.tgz cannot be read" in notes[-1].title


def test_a_log_that_starts_with_zeros_is_read(tmp_path: Path) -> None:
    (tmp_path / "a.log").write_bytes(bytes(5_000_000) + NO_ENCAP)
    assert [finding.key for finding in explain_path(tmp_path).findings] == [FirstFailure.key]
