"""A real sshd, and the words that start ko-tui through it."""

import getpass
import os
import shutil
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from tests.integration.e2e.terminal import PROGRAM
from tests.support.folders import ROOT


def program() -> str | None:
    """Where sshd is, None when it is not installed."""
    return shutil.which("sshd", path=f"{os.environ.get('PATH', '')}:/usr/sbin")


@dataclass(frozen=True)
class Server:
    """An sshd that each connection starts for itself, without a port; its files are in ``directory``."""

    directory: Path

    def argv(self, home: Path, environment: Mapping[str, str], *options: str) -> list[str]:
        """Start ko-tui at the other end, with a terminal, in ``home``."""
        words = {
            "LANG": "C.UTF-8",
            "PYTHONPATH": str(ROOT),
            "XDG_STATE_HOME": f"{home}/state",
            "XDG_CONFIG_HOME": f"{home}/config",
        } | dict(environment)
        given = " ".join(f"{name}={value}" for name, value in words.items())
        remote = f"cd {home} && env {given} {' '.join((*PROGRAM, *options))}"
        quiet = ("StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null", "LogLevel=ERROR")
        proxy = f"ProxyCommand={program()} -i -f {self.directory}/config"
        return [
            "ssh", "-tt", "-o", proxy, "-i", f"{self.directory}/user",
            *(word for option in quiet for word in ("-o", option)),
            f"{getpass.getuser()}@localhost", remote,
        ]  # fmt: skip


def serve(directory: Path) -> Server:
    """Return an sshd with keys of its own in ``directory``."""
    directory.mkdir(mode=0o700)
    for name in ("host", "user"):
        subprocess.run(
            ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(directory / name)], check=True
        )
    (directory / "authorized").write_text((directory / "user.pub").read_text())
    (directory / "authorized").chmod(0o600)
    (directory / "config").write_text(
        f"HostKey {directory}/host\nAuthorizedKeysFile {directory}/authorized\n"
        "StrictModes no\nUsePAM no\nPasswordAuthentication no\nPermitRootLogin yes\n"
    )
    Path("/run/sshd").mkdir(exist_ok=True)
    return Server(directory)
