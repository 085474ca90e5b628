"""The one-file program runs only a cache that is complete and that no other user can change."""

import os
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest
from executable import own_architecture, pack

OTHER_USER = 4321
as_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to give files to another user")


@pytest.fixture
def program(tmp_path: Path) -> Path:
    """The real start-up script, with a small program that prints its library."""
    folder = tmp_path / "folder"
    (folder / "bin").mkdir(parents=True)
    (folder / "lib").mkdir()
    (folder / "lib/module").write_text("original")
    (folder / "lib/module").chmod(0o666)
    (folder / "lib/empty").touch()
    (folder / "bin/python").write_text('#!/bin/sh\ncat "${0%/*}/../lib/module"\n')
    (folder / "bin/python").chmod(0o755)
    pack(folder, tmp_path / "ko-tui", own_architecture())
    return tmp_path / "ko-tui"


@pytest.fixture
def unpacked(program: Path) -> Path:
    """The folder that a first start leaves in the cache, with a changed library."""
    start(program)
    (folder,) = (program.parent / "home/.cache/ko-tui").iterdir()
    (folder / "lib/module").write_text("changed")
    return folder


def environment(program: Path) -> dict[str, str]:
    return {"PATH": os.environ["PATH"], "HOME": str(program.parent / "home")}


def start(program: Path, **variables: str) -> subprocess.CompletedProcess[str]:
    variables |= environment(program)
    return subprocess.run([program], env=variables, cwd=program.parent, capture_output=True, text=True)


DAMAGE: dict[str, Callable[[Path], object]] = {
    "no program": lambda folder: (folder / "bin/python").unlink(),
    "no library": lambda folder: shutil.rmtree(folder / "lib"),
    "empty file": lambda folder: (folder / "lib/module").write_text(""),
    "not executable": lambda folder: (folder / "bin/python").chmod(0o600),
    "open file": lambda folder: (folder / "lib/module").chmod(0o666),
    "open folder": lambda folder: folder.chmod(0o770),
}


@pytest.mark.sample(cases=4)
@pytest.mark.parametrize("damage", DAMAGE)
def test_a_damaged_copy_is_replaced(program: Path, unpacked: Path, damage: str) -> None:
    DAMAGE[damage](unpacked)
    assert start(program).stdout == "original"
    assert list(unpacked.parent.iterdir()) == [unpacked]
    assert sorted(path.name for path in unpacked.iterdir()) == ["bin", "lib"]


@as_root
@pytest.mark.parametrize("part", [".", "lib", "lib/module"])
def test_a_copy_of_another_user_is_replaced(program: Path, unpacked: Path, part: str) -> None:
    os.chown(unpacked / part, OTHER_USER, -1)
    assert start(program).stdout == "original"


@as_root
@pytest.mark.parametrize("level", range(3))
def test_a_folder_of_another_user_is_named(program: Path, unpacked: Path, level: int) -> None:
    os.chown(unpacked.parents[level], OTHER_USER, -1)
    done = start(program)
    assert (done.returncode, done.stdout) == (3, "")
    assert f"{unpacked.parents[level]} belongs to another user" in done.stderr


@pytest.mark.parametrize(("level", "mode"), [(0, 0o770), (0, 0o1777), (1, 0o777), (2, 0o707)])
def test_a_folder_that_others_can_write_is_named(
    program: Path, unpacked: Path, level: int, mode: int
) -> None:
    unpacked.parents[level].chmod(mode)
    done = start(program)
    assert (done.returncode, done.stdout) == (3, "")
    assert f"{unpacked.parents[level]} is writable" in done.stderr


@pytest.mark.parametrize("mode", [0o775, 0o1777])
def test_the_own_group_and_a_sticky_folder_are_accepted(program: Path, unpacked: Path, mode: int) -> None:
    unpacked.parents[1].chmod(mode)
    assert start(program).stdout == "changed"


def test_files_that_the_program_writes_are_no_damage(program: Path, unpacked: Path) -> None:
    (unpacked / "lib/__pycache__").mkdir()
    (unpacked / "lib/__pycache__/words.toml.cpython-315").write_text("parsed")
    assert start(program).stdout == "changed"


def test_a_relative_cache_is_ignored(program: Path) -> None:
    assert start(program, XDG_CACHE_HOME="relative").stdout == "original"
    assert not (program.parent / "relative").exists()


def test_first_starts_at_once_leave_one_copy(program: Path) -> None:
    starts = [subprocess.Popen([program], env=environment(program), stdout=subprocess.PIPE) for _ in range(4)]
    assert [process.communicate()[0] for process in starts] == [b"original"] * 4
    assert len(list(program.parent.glob("home/.cache/ko-tui/**/python"))) == 1


def test_a_noexec_cache_is_named_and_stays_empty(program: Path) -> None:
    home = program.parent / "home"
    home.mkdir()
    mount = 'mount -t tmpfs -o noexec,mode=700 none "$HOME" || exit; echo mounted'
    script = f'{mount}; "$0"; echo $?; ls -A "$HOME/.cache/ko-tui"'
    words = ["sh", "-c", 'exec unshare -rm sh -c "$@"', "sh", script, str(program)]
    done = subprocess.run(words, env=environment(program), capture_output=True, text=True)
    if not done.stdout:
        pytest.skip("needs a mount namespace")
    assert done.stdout.split() == ["mounted", "3"]
    assert "noexec" in done.stderr
