"""Build ko-tui as one file that needs no Python: ``make binary``.

It holds conda-forge's Python, which runs with glibc 2.17 and later, from any folder.
The build runs no program of the target, so one machine builds the files of all architectures.
"""

import hashlib
import io
import json
import platform
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
PROJECT = HERE.parent
DIST = PROJECT / "dist"
PYTHON = "python3.15"
WHEEL_TAGS = ("manylinux2014", "manylinux_2_24")  # the latter only for rapidfuzz, which has no older wheel
# The parts of Python and of the dependencies that ko-tui never loads.
LEFT_OUT = (
    *("tkinter", "test", "pydoc_data", "idlelib", "ensurepip", "turtledemo", "config-3*", "__pycache__"),
    *("lib-dynload/_test*", "lib-dynload/_tkinter*", "lib-dynload/_curses*", "lib-dynload/readline*"),
    *(
        "sqlite3",
        "lib-dynload/_sqlite3*",
        "site-packages/kubernetes/aio",
        "site-packages/*.dist-info/direct_url.json",
    ),
    *(f"site-packages/{name}" for name in ("bin", "pip*", "setuptools*", "wheel*", "*distutils*")),
)


class Architecture(NamedTuple):
    """The names of a processor architecture in Kubernetes, in ``uname -m`` and in conda."""

    name: str
    machine: str
    conda: str


ARCHITECTURES = (
    Architecture("amd64", "x86_64", "linux-64"),
    Architecture("arm64", "aarch64", "linux-aarch64"),
)


def run(*words: object) -> str:
    """Run a command in the project's folder, and return its output. Exit if it fails."""
    done = subprocess.run([str(word) for word in words], cwd=PROJECT, stdout=subprocess.PIPE, text=True)
    if done.returncode:
        raise SystemExit(
            f"{done.stdout}{Path(str(words[0])).name} failed with exit status {done.returncode}."
        )
    return done.stdout


def find_micromamba() -> str:
    """Return the path of micromamba. Exit if it is not installed."""
    if path := shutil.which("micromamba"):
        return path
    raise SystemExit("micromamba not found. Install it: it provides a Python that runs with old C libraries.")


def build_wheel(folder: Path) -> Path:
    """Write the source archive and, from that, the wheel into a folder. Return the wheel."""
    run(sys.executable, "-m", "build", "-qq", "--outdir", folder)
    (wheel,) = folder.glob("*.whl")
    return wheel


class Toolchain(NamedTuple):
    """A conda environment with the programs that run on this machine and build for ``target``."""

    folder: Path
    target: Architecture

    @property
    def python(self) -> Path:
        return self.folder / "bin" / PYTHON

    def binutil(self, name: str) -> Path:
        return self.folder / "bin" / f"{self.target.machine}-conda-linux-gnu-{name}"


def create_environment(folder: Path, *arguments: str) -> None:
    """Create a conda environment with Python."""
    python = f"python={PYTHON.removeprefix('python')}"
    run(find_micromamba(), "create", "-y", "-q", "-p", folder, "-c", "conda-forge", python, *arguments)


def install(wheel: Path, folder: Path, tools: Toolchain) -> None:
    """Install a relocatable Python, ko-tui and its dependencies into a folder."""
    create_environment(folder, "--platform", tools.target.conda)
    # By default, pip takes wheels that may require this machine's C library.
    wheels = ("--only-binary=:all:", *(f"--platform={tag}_{tools.target.machine}" for tag in WHEEL_TAGS))
    place = ("--target", folder / "lib" / PYTHON / "site-packages", "--upgrade", "--no-compile")
    run(tools.python, "-m", "pip", "install", "-q", *wheels, *place, "-c", "constraints.txt", f"{wheel}[mcp]")


def needed_libraries(programs: Iterable[Path], folder: Path, tools: Toolchain) -> set[Path]:
    """Return the shared libraries in a folder that some programs need, directly or through each other."""
    found = set[Path]()
    while programs:
        names = re.findall(r"\(NEEDED\).*\[(.+)\]", run(tools.binutil("readelf"), "--dynamic", *programs))
        programs = {folder / name for name in names if (folder / name).exists()} - found
        found |= programs
    return found


def copy_licences(installed: Path, libraries: Iterable[Path], folder: Path) -> None:
    """Copy the licences of the conda packages that hold some libraries. Python and the wheels bring their own."""
    files = {str(path.relative_to(installed)) for path in libraries}
    for record in installed.glob("conda-meta/*.json"):
        package = json.loads(record.read_text())
        if files.intersection(package["files"]):
            for licences in Path(package["extracted_package_dir"]).glob("*/licenses"):
                shutil.copytree(licences, folder / package["name"], dirs_exist_ok=True)


def choose(installed: Path, folder: Path, tools: Toolchain) -> None:
    """Copy what ko-tui needs of an installed Python: compiled, without sources or unused parts."""
    library = folder / "lib" / PYTHON
    for pattern in LEFT_OUT:
        for part in (installed / "lib" / PYTHON).glob(pattern):
            shutil.rmtree(part) if part.is_dir() else part.unlink()
    shutil.copytree(
        installed / "lib" / PYTHON, library, ignore=shutil.ignore_patterns("__pycache__", "*.a", "*.pyi")
    )
    program = folder / "bin" / "python"
    program.parent.mkdir()
    shutil.copy(installed / "bin" / PYTHON, program)
    names = ("-b", "-s", folder)  # beside the source; in tracebacks, without the folder of the build
    run(
        tools.python,
        "-m",
        "compileall",
        "-q",
        "-j0",
        *names,
        "--invalidation-mode",
        "unchecked-hash",
        library,
    )
    for source in library.rglob("*.py"):
        source.unlink()
    programs = [program, *library.rglob("*.so")]
    libraries = needed_libraries(programs, installed / "lib", tools)
    copy_licences(installed, libraries, folder / "licenses")
    run(tools.binutil("strip"), *programs, *(shutil.copy(path, folder / "lib") for path in libraries))


def without_owner(member: tarfile.TarInfo) -> tarfile.TarInfo:
    """Return a member of an archive without the user who built it."""
    return member.replace(uid=0, gid=0, uname="", gname="", deep=False)


def private(member: tarfile.TarInfo) -> tarfile.TarInfo:
    """Return a member of an archive that only the user who unpacks it can use."""
    return without_owner(member).replace(mode=member.mode & 0o700, deep=False)


def pack(folder: Path, out: Path, architecture: Architecture) -> None:
    """Write a program's folder as one executable file, which unpacks itself at its first start."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:gz") as archive:
        for part in sorted(folder.iterdir()):
            archive.add(part, part.name, filter=private)
    content = packed.getvalue()
    start = (HERE / "unpack.sh").read_text()
    start = start.replace("@SUM@", hashlib.sha256(content).hexdigest())
    start = start.replace("@MACHINE@", architecture.machine)
    paths = (path for path in folder.rglob("*") if "__pycache__" not in path.relative_to(folder).parts)
    files = sum(path.is_file() and path.stat().st_size > 0 for path in paths)
    start = start.replace("@FILES@", str(files))
    start = start.replace("@BEHIND@", str(start.count("\n") + 1))
    out.write_bytes(start.encode() + content)
    out.chmod(0o755)


def build_executable(wheel: Path, out: Path, architecture: Architecture) -> None:
    """Write the executable of a wheel for an architecture."""
    with tempfile.TemporaryDirectory() as scratch:
        tools = Toolchain(Path(scratch, "tools"), architecture)
        create_environment(tools.folder, "pip", f"binutils_impl_{architecture.conda}")
        install(wheel, Path(scratch, "installed"), tools)
        choose(Path(scratch, "installed"), Path(scratch, "chosen"), tools)
        pack(Path(scratch, "chosen"), out, architecture)


def own_architecture() -> Architecture:
    """Return the architecture of this machine. Exit if there is no executable for it."""
    for architecture in ARCHITECTURES:
        if architecture.machine == platform.machine():
            return architecture
    raise SystemExit(f"The executable cannot be built on {platform.machine()}. Use x86_64 or aarch64.")


def main() -> None:
    """Write ``dist/ko-tui`` for the architecture of this machine."""
    find_micromamba()
    DIST.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory() as scratch:
        build_executable(build_wheel(Path(scratch)), DIST / "ko-tui", own_architecture())
    print(DIST / "ko-tui")


if __name__ == "__main__":
    main()
