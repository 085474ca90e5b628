"""ko-tui as one file, which unpacks itself once and notices damage, and the other files of a release."""

import hashlib
import os
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest
import release
import yaml
from executable import ARCHITECTURES, own_architecture, pack

from ko_tui import __version__
from tests.support.folders import ROOT
from tests.support.prerequisites import needs_programs

ACTIONLINT = str(ROOT / ".venv/actionlint/bin")  # tests/install-packages puts it there
REPOSITORY = "https://example.com/team/ko-tui"
CHANGELOG = """# Changelog

## 1.2.30

- Later.

## 1.2.3

**Added**
- A long
  line, with [a page](docs/upgrade.md#from) and [a site](https://example.org).
  - A part.

## 1.2.2

- Earlier.
"""


@pytest.fixture
def program(tmp_path: Path) -> Path:
    folder, packed = tmp_path / "folder", tmp_path / "ko-tui"
    (folder / "bin").mkdir(parents=True)
    (folder / "bin/python").write_text('#!/bin/sh\necho "$0 got $*"\n')
    (folder / "bin/python").chmod(0o755)
    pack(folder, packed, own_architecture())
    return packed


def start(program: Path, cache: Path, *words: str) -> subprocess.CompletedProcess[str]:
    environment = {"PATH": os.environ["PATH"], "XDG_CACHE_HOME": str(cache)}
    return subprocess.run([program, *words], env=environment, capture_output=True, text=True, check=False)


def test_it_unpacks_itself_once(program: Path, tmp_path: Path) -> None:
    cache = tmp_path / "cache"
    assert start(program, cache, "trace", "a b").stdout.endswith("got -I -m ko_tui trace a b\n")
    (unpacked,) = (cache / "ko-tui").iterdir()
    assert [file.name for file in unpacked.iterdir()] == ["bin"] and unpacked.stat().st_mode & 0o077 == 0
    (unpacked / "bin/python").write_text("#!/bin/sh\necho kept\n")
    assert start(program, cache).stdout == "kept\n"


def test_a_damaged_file_is_not_run(program: Path, tmp_path: Path) -> None:
    program.write_bytes(program.read_bytes()[:-5])
    done = start(program, tmp_path / "cache")
    assert done.returncode == 3 and "damaged" in done.stderr
    assert not list((tmp_path / "cache" / "ko-tui").iterdir())


def test_the_file_of_another_architecture_names_both(program: Path, tmp_path: Path) -> None:
    (other,) = set(ARCHITECTURES) - {own_architecture()}
    pack(tmp_path / "folder", program, other)
    done = start(program, tmp_path / "cache")
    (line,) = done.stderr.splitlines()
    assert done.returncode == 3 and all(each.machine in line for each in ARCHITECTURES)


def test_krew_finds_what_its_manifest_names(program: Path, tmp_path: Path) -> None:
    archive = tmp_path / "plugin.tar.gz"
    release.write_plugin_archive(program, archive)
    spec = yaml.safe_load(release.krew_manifest({"arm64": archive}, "1.2.3", REPOSITORY))["spec"]
    (platform,) = spec["platforms"]
    assert (spec["version"], spec["homepage"]) == ("v1.2.3", REPOSITORY)
    assert platform["selector"]["matchLabels"] == {"os": "linux", "arch": "arm64"}
    assert platform["uri"] == f"{REPOSITORY}/releases/download/v1.2.3/plugin.tar.gz"
    assert platform["sha256"] == hashlib.sha256(archive.read_bytes()).hexdigest()
    with tarfile.open(archive) as opened:
        assert opened.getmember(platform["bin"]).mode & 0o111 and "LICENSE" in opened.getnames()


def test_without_a_repository_no_address_is_invented(program: Path) -> None:
    assert "://" not in release.krew_manifest({"amd64": program}, "1.2.3", None)
    assert "with a page and" in release.release_notes(CHANGELOG, "1.2.3", None)


def test_the_notes_are_the_section_of_the_version() -> None:
    assert release.release_notes(CHANGELOG, "1.2.3", REPOSITORY).splitlines() == [
        "**Added**",
        f"- A long line, with [a page]({REPOSITORY}/blob/v1.2.3/docs/upgrade.md#from) and [a site](https://example.org).",
        "  - A part.",
    ]
    with pytest.raises(SystemExit, match=r"1\.2\.4"):
        release.release_notes(CHANGELOG, "1.2.4", None)


def test_this_version_has_notes() -> None:
    assert release.release_notes((ROOT / "CHANGELOG.md").read_text(), __version__, None)


def test_sha256sum_accepts_the_checksums_until_a_file_changes(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("built")
    release.write_checksums(tmp_path)
    check = ["sha256sum", "--strict", "--status", "--check", release.CHECKSUMS]
    assert subprocess.run(check, cwd=tmp_path).returncode == 0
    (tmp_path / "file").write_text("changed")
    assert subprocess.run(check, cwd=tmp_path).returncode == 1


@pytest.mark.parametrize(
    ("option", "named"),
    [("--tag=v0.0.1", __version__), ("--repository=https://me:secret@example.com/a/b", "credentials")],
)
def test_a_wrong_tag_or_address_builds_nothing(option: str, named: str) -> None:
    done = subprocess.run(
        [sys.executable, release.__file__, option], env={"PATH": ""}, capture_output=True, text=True
    )
    assert done.returncode and named in done.stderr and "secret" not in done.stderr


@needs_programs("micromamba")
def test_actionlint_accepts_the_workflows() -> None:
    workflows = sorted(ROOT.glob(".github/workflows/*"))
    done = subprocess.run(
        ["actionlint", *workflows], env={"PATH": ACTIONLINT}, capture_output=True, text=True
    )
    assert workflows and done.returncode == 0, done.stdout + done.stderr
