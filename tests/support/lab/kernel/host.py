"""Start the virtual machine that holds the kernel lab, and reach its API from this machine."""

import base64
import contextlib
import json
import os
import signal
import ssl
import subprocess
import sys
import tempfile
from http.client import HTTPSConnection
from pathlib import Path
from typing import Self

import yaml

from tests.support.folders import ROOT
from tests.support.lab.cluster import LabUnavailable, why_unavailable
from tests.support.lab.kernel import API_PORT, GUEST_ADDRESS
from tests.support.lab.kernel.relay import relay
from tests.support.lab.places import PATIENCE, LabFailed, environment, until

_PROJECT = ROOT
_START_SECONDS = 1200  # with the download of the kernel and QEMU
_LINK = "ip tuntap add guest mode tap; ip addr add 192.0.2.1/24 dev guest; ip link set guest up"
_NETWORK_CARD = (
    "-netdev tap,id=link,ifname=guest,script=no,downscript=no -device virtio-net-pci,netdev=link,romfile="
)


class KernelLab:
    """``with KernelLab() as lab:`` gives ``lab.kubeconfig`` and ``lab.shell``. Raises LabUnavailable or LabFailed.

    Without ``with``, it uses the lab that another process has started in ``directory``.
    """

    def __init__(self, directory: Path | None = None) -> None:
        self._cleanup = contextlib.ExitStack()
        self.directory = directory or Path(
            self._cleanup.enter_context(tempfile.TemporaryDirectory(prefix="ko-lab-kernel-"))
        )
        self.kubeconfig = self.directory / "kubeconfig"

    def __enter__(self) -> Self:
        try:
            self._start()
        except BaseException:
            self._cleanup.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self._cleanup.close()

    def environment(self) -> dict[str, str]:
        """Return the environment for kubectl and ko-tui as subprocesses."""
        return {**os.environ, "KUBECONFIG": str(self.kubeconfig)}

    def shell(self, place: str, command: str) -> subprocess.CompletedProcess[str]:
        """Run a shell command in the cluster; see ``Lab.shell``. Raises LabFailed if the guest cannot run it."""
        cluster = yaml.safe_load(self.kubeconfig.read_text())["clusters"][0]["cluster"]
        authority = base64.b64decode(cluster["certificate-authority-data"]).decode()
        connection = HTTPSConnection(
            cluster["server"].removeprefix("https://"),
            timeout=PATIENCE + 10,
            context=ssl.create_default_context(cadata=authority),
        )
        body = json.dumps({"fault": "shell", "arguments": [place, command]})
        headers = {"Authorization": "Bearer admin-token-of-the-lab", "Content-Type": "application/json"}
        with contextlib.closing(connection):
            connection.request("POST", "/_lab/cluster", body, headers)
            response = connection.getresponse()
            reply = response.read()
        if response.status != 200:
            raise LabFailed(f"{place}: {command}\n{reply.decode()}")
        return subprocess.CompletedProcess(command, *json.loads(reply))

    def _start(self) -> None:
        if reason := why_unavailable():
            raise LabUnavailable(reason)
        shared = self.directory / "shared"
        shared.mkdir(parents=True, exist_ok=True)
        published = shared / "kubeconfig"
        published.unlink(missing_ok=True)
        guest = self._boot(shared)
        until(lambda: published.exists() or guest.poll() is not None, "the guest", _START_SECONDS, step=0.5)
        if not published.exists():
            raise LabFailed(f"The guest ended early:\n{(self.directory / 'guest.log').read_text()}")
        namespace = Path(f"/proc/{guest.pid}/ns/net")
        port = self._cleanup.enter_context(relay(namespace, (GUEST_ADDRESS, API_PORT)))
        self.kubeconfig.touch(mode=0o600)
        self.kubeconfig.write_text(
            published.read_text().replace(f"127.0.0.1:{API_PORT}", f"127.0.0.1:{port}")
        )

    def _boot(self, shared: Path) -> subprocess.Popen[bytes]:
        """Start QEMU in a network namespace of its own."""
        in_guest = str(_PROJECT / "tests/in-guest")
        settings = {
            "GUEST": str(Path(sys.prefix) / "guest"),
            **environment(),
            "SHARED": str(shared),
            "QEMU_ARGS": f"{_NETWORK_CARD} {os.environ.get('QEMU_ARGS', '')}",
        }
        if subprocess.run([in_guest], env=settings).returncode:  # the download needs this machine's network
            raise LabFailed("The guest's kernel and QEMU could not be unpacked.")
        command = [in_guest, sys.executable, "-m", "tests.support.lab.kernel.guest"]
        with (self.directory / "guest.log").open("w") as log:
            guest = subprocess.Popen(
                ["unshare", "--net", "sh", "-euc", f'{_LINK}; exec "$@"', "sh", *command],
                cwd=_PROJECT,
                env=settings,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
        self._cleanup.callback(_power_off, guest)
        return guest


def _power_off(guest: subprocess.Popen[bytes]) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(guest.pid, signal.SIGTERM)
    guest.wait()
