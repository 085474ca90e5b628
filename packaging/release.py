"""Build all files of a release in ``dist``, which is emptied first: ``make dist``.

- ``ko-tui-linux-ARCH``: the executable, for amd64 and arm64.
- The wheel, and the sources that it is built from, without the tests.
- ``ko-tui-VERSION-linux-ARCH.tar.gz`` and ``ko-tui.yaml``: the archives and the manifest for krew.
- ``release-notes.md``: the section of the version in the changelog.
- ``SHA256SUMS``: the checksums of all these.

CI runs the executable for amd64 on Debian 11 without Python. That for arm64 has run only in QEMU's user mode.
"""

import argparse
import hashlib
import re
import shutil
import tarfile
from collections.abc import Mapping
from pathlib import Path

import yaml
from executable import (
    ARCHITECTURES,
    DIST,
    PROJECT,
    build_executable,
    build_wheel,
    find_micromamba,
    without_owner,
)

from ko_tui import __version__

CHECKSUMS = "SHA256SUMS"
DESCRIPTION = (
    "Traces packets, explains each stage, and names the rule that drops a packet. Read-only by default."
)
CAVEATS = 'Advice and help name the command ko-tui. To run them as shown, set: alias ko-tui="kubectl ko-tui"'


def sha256(path: Path) -> str:
    """Return the checksum of a file in hex."""
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def release_notes(changelog: str, version: str, repository: str | None) -> str:
    """Return the section of a version from the changelog, for a release page. Exit if there is none.

    Such a page keeps line breaks and has another base for links, so lines are joined and links made absolute.
    Without a repository, only the text of a relative link remains.
    """
    section = re.search(rf"^## {re.escape(version)}\n(.*?)(?=^## |\Z)", changelog, re.MULTILINE | re.DOTALL)
    if not section or not section[1].strip():
        raise SystemExit(f"CHANGELOG.md has no section for {version}. Add one with the title '## {version}'.")
    notes = re.sub(r"\n +(?=[^ -]|--)", " ", section[1].strip())
    link = rf"[\1]({repository}/blob/v{version}/\2)" if repository else r"\1"
    return re.sub(r"\[([^][]+)\]\((?!https?:)([^)]+)\)", link, notes) + "\n"


def write_plugin_archive(program: Path, out: Path) -> None:
    """Write the archive from which krew installs an executable as a kubectl plugin."""
    with tarfile.open(out, "w:gz") as archive:
        archive.add(program, "ko-tui", filter=without_owner)
        archive.add(PROJECT / "LICENSE", "LICENSE", filter=without_owner)


def krew_manifest(archives: Mapping[str, Path], version: str, repository: str | None) -> str:
    """Return the manifest for the archives of some architectures.

    Without a repository it has no addresses, and needs ``kubectl krew install --manifest FILE --archive FILE``.
    """
    downloads = f"{repository}/releases/download/v{version}/" if repository else ""
    platforms = [
        {
            "selector": {"matchLabels": {"os": "linux", "arch": architecture}},
            "uri": downloads + archive.name,
            "sha256": sha256(archive),
            "bin": "ko-tui",
        }
        for architecture, archive in archives.items()
    ]
    manifest = {
        "apiVersion": "krew.googlecontainertools.github.com/v1alpha2",
        "kind": "Plugin",
        "metadata": {"name": "ko-tui"},
        "spec": {
            "version": f"v{version}",
            **({"homepage": repository} if repository else {}),
            "shortDescription": "Troubleshoot Kube-OVN networks",
            "description": DESCRIPTION,
            "caveats": CAVEATS,
            "platforms": platforms,
        },
    }
    return yaml.safe_dump(manifest, sort_keys=False)


def write_checksums(folder: Path) -> None:
    """List the checksums of all files in a folder, for ``sha256sum --check``."""
    lines = [f"{sha256(path)}  {path.name}\n" for path in sorted(folder.iterdir())]
    (folder / CHECKSUMS).write_text("".join(lines))


def repository_url(text: str) -> str:
    """Return the web address of a repository without a trailing slash. Raises ArgumentTypeError."""
    if not re.fullmatch(r"https?://[\w.:-]+(/[\w.~-]+)+/?", text):
        raise argparse.ArgumentTypeError("expected https://HOST/OWNER/NAME, without credentials")
    return text.removesuffix("/").removesuffix(".git")


def main() -> None:
    """Build the release, and print its files."""
    parser = argparse.ArgumentParser(prog="make dist", usage="make dist [REPOSITORY=URL] [TAG=vVERSION]")
    parser.add_argument("--repository", type=repository_url)
    parser.add_argument("--tag", default=f"v{__version__}")
    options = parser.parse_args()
    if options.tag != f"v{__version__}":
        raise SystemExit(
            f"The tag is {options.tag}, but ko_tui/__init__.py has {__version__}. Correct one of them."
        )
    notes = release_notes((PROJECT / "CHANGELOG.md").read_text(), __version__, options.repository)
    find_micromamba()
    shutil.rmtree(DIST, ignore_errors=True)
    wheel = build_wheel(DIST)
    archives = {each.name: DIST / f"ko-tui-{__version__}-linux-{each.name}.tar.gz" for each in ARCHITECTURES}
    for architecture in ARCHITECTURES:
        program = DIST / f"ko-tui-linux-{architecture.name}"
        build_executable(wheel, program, architecture)
        write_plugin_archive(program, archives[architecture.name])
    (DIST / "ko-tui.yaml").write_text(krew_manifest(archives, __version__, options.repository))
    (DIST / "release-notes.md").write_text(notes)
    write_checksums(DIST)
    print(*(path.relative_to(PROJECT) for path in sorted(DIST.iterdir())), sep="\n")


if __name__ == "__main__":
    main()
