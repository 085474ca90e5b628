"""Build ko-tui as one file that needs no Python (``make binary``), and as a kubectl plugin for krew (``make plugin``).

It holds conda-forge's Python, which runs with glibc 2.17 and later, from any folder.
"""

from __future__ import annotations

import hashlib
import io
import platform
import shutil
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Sequence
from pathlib import Path

import yaml

HERE = Path(__file__).resolve().parent
PROJECT = HERE.parent
PYTHON = "python3.15"
WHEEL_TAGS = ("manylinux2014", "manylinux_2_24")  # the latter only for rapidfuzz, which has no older wheel
MACHINES = {"x86_64": "amd64", "aarch64": "arm64"}
HOMEPAGE = "https://github.com/kubeovn/kube-ovn"
# The parts of Python and of the dependencies that ko-tui never loads.
LEFT_OUT = (
    *(
        "tkinter",
        "test",
        "pydoc_data",
        "idlelib",
        "ensurepip",
        "turtledemo",
        "config-3*",
        "__pycache__",
    ),
    *("lib-dynload/_test*", "lib-dynload/_tkinter*", "lib-dynload/_curses*", "lib-dynload/readline*"),
    *(f"site-packages/{name}" for name in ("pip*", "setuptools*", "wheel*", "*distutils*")),
)


def run(*words: object) -> str:
    """Run a command in the project's folder and return what it printed."""
    done = subprocess.run(
        [str(word) for word in words], check=True, cwd=PROJECT, stdout=subprocess.PIPE, text=True
    )
    return done.stdout


def install(folder: Path) -> None:
    """Install a relocatable Python, ko-tui and its dependencies into a folder."""
    micromamba = shutil.which("micromamba")
    if micromamba is None:
        raise SystemExit("make binary needs micromamba, for a Python that runs with old C libraries too.")
    packages = (f"python={PYTHON.removeprefix('python')}", "pip", "binutils")
    run(micromamba, "create", "-y", "-q", "-p", folder, "-c", "conda-forge", *packages)
    python = folder / "bin" / PYTHON
    libraries = folder / "lib" / PYTHON / "site-packages"
    # By default, pip takes wheels that may require this machine's C library.
    wheels = ("--only-binary=:all:", *(f"--platform={tag}_{platform.machine()}" for tag in WHEEL_TAGS))
    place = ("--target", libraries, "--upgrade", "--no-compile")
    run(python, "-m", "pip", "install", "-q", *wheels, *place, "-c", "constraints.txt", f"{PROJECT}[mcp]")


def choose(installed: Path, folder: Path) -> Path:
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
    run(program, "-m", "compileall", "-q", "-b", "--invalidation-mode", "unchecked-hash", library)
    for source in library.rglob("*.py"):
        source.unlink()
    extensions = [*library.rglob("*.so")]
    for line in run("ldd", *(installed / path.relative_to(folder) for path in extensions)).splitlines():
        name, _, path = line.strip().partition(" => ")
        if path.startswith(str(installed)):
            shutil.copy(path.split()[0], folder / "lib" / name)
    run(installed / "bin" / "strip", program, *extensions, *folder.glob("lib/*.so*"))
    return folder


def private(member: tarfile.TarInfo) -> tarfile.TarInfo:
    """Return a member of an archive that only its owner can use, without the user who built it."""
    member.mode &= 0o700
    member.uid = member.gid = 0
    member.uname = member.gname = ""
    return member


def pack(folder: Path, out: Path) -> None:
    """Write a program's folder as one executable file, which unpacks itself at its first start."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:gz") as archive:
        for part in sorted(folder.iterdir()):
            archive.add(part, part.name, filter=private)
    content = packed.getvalue()
    start = (HERE / "unpack.sh").read_text()
    start = start.replace("@SUM@", hashlib.sha256(content).hexdigest())
    paths = (path for path in folder.rglob("*") if "__pycache__" not in path.relative_to(folder).parts)
    files = sum(path.is_file() and path.stat().st_size > 0 for path in paths)
    start = start.replace("@FILES@", str(files))
    start = start.replace("@BEHIND@", str(start.count("\n") + 1))
    out.write_bytes(start.encode() + content)
    out.chmod(0o755)


def plugin(program: Path, version: str, machine: str, folder: Path) -> Path:
    """Write the archive of a kubectl plugin and return its manifest for krew."""
    archive = folder / f"ko-tui-{version}-linux-{machine}.tar.gz"
    with tarfile.open(archive, "w:gz") as made:
        made.add(program, "ko-tui")
        made.add(PROJECT / "LICENSE", "LICENSE")
    manifest = {
        "apiVersion": "krew.googlecontainertools.github.com/v1alpha2",
        "kind": "Plugin",
        "metadata": {"name": "ko-tui"},
        "spec": {
            "version": f"v{version}",
            "homepage": HOMEPAGE,
            "shortDescription": "Troubleshoot Kube-OVN networks",
            "description": "Traces packets through Kube-OVN and explains where and why they are lost. Read-only.\n",
            "platforms": [
                {
                    "selector": {"matchLabels": {"os": "linux", "arch": machine}},
                    "uri": archive.name,  # prefix the download URL when publishing
                    "sha256": hashlib.sha256(archive.read_bytes()).hexdigest(),
                    "bin": "ko-tui",
                    "files": [{"from": "ko-tui", "to": "."}, {"from": "LICENSE", "to": "."}],
                }
            ],
        },
    }
    path = folder / "ko-tui.yaml"
    path.write_text(yaml.safe_dump(manifest, sort_keys=False))
    return path


def main(words: Sequence[str]) -> None:
    """Build the executable and, with the argument ``plugin``, the krew plugin."""
    out = PROJECT / "dist"
    out.mkdir(exist_ok=True)
    program = out / "ko-tui"
    with tempfile.TemporaryDirectory() as scratch:
        installed = Path(scratch) / "installed"
        install(installed)
        pack(choose(installed, Path(scratch) / "chosen"), program)
    print(program)
    if "plugin" in words:
        from ko_tui import __version__

        print(plugin(program, __version__, MACHINES.get(platform.machine(), platform.machine()), out))


if __name__ == "__main__":
    main(sys.argv[1:])
