"""ko-tui as one file: it unpacks itself once, notices damage, and krew can install it."""

from __future__ import annotations

import hashlib
import importlib.util
import os
import subprocess
import tarfile
from pathlib import Path
from types import ModuleType

import pytest
import yaml

from tests.support.folders import ROOT

BUILD = ROOT / "packaging" / "build.py"


@pytest.fixture(scope="module")
def build() -> ModuleType:
    spec = importlib.util.spec_from_file_location("build", BUILD)
    assert spec is not None and spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


@pytest.fixture
def program(build: ModuleType, tmp_path: Path) -> Path:
    folder, packed = tmp_path / "folder", tmp_path / "ko-tui"
    (folder / "bin").mkdir(parents=True)
    (folder / "bin/python").write_text('#!/bin/sh\necho "$0 got $*"\n')
    (folder / "bin/python").chmod(0o755)
    build.pack(folder, packed)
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


def test_krew_finds_what_its_manifest_names(build: ModuleType, program: Path, tmp_path: Path) -> None:
    manifest = yaml.safe_load(build.plugin(program, "1.2.3", "amd64", tmp_path).read_text())
    (platform,) = manifest["spec"]["platforms"]
    archive = tmp_path / platform["uri"]
    assert manifest["spec"]["version"] == "v1.2.3" and manifest["metadata"]["name"] == "ko-tui"
    assert platform["sha256"] == hashlib.sha256(archive.read_bytes()).hexdigest()
    with tarfile.open(archive) as opened:
        assert opened.getnames() == [file["from"] for file in platform["files"]]
        assert opened.getmember(platform["bin"]).mode & 0o111
