"""What a command finds in a pod of Kube-OVN: the programs of its image, its user, and its mounts.

The facts are from dist/images/Dockerfile.base and the chart of each release from 1.12 to 1.17. They apply to commands
that come through the API. The lab itself runs as root, with all programs of this machine.
"""

import re
import shutil
import tempfile
import weakref
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path

from tests.support.lab.api.execution import Command
from tests.support.lab.api.runtime import PATH
from tests.support.lab.places import MOUNTS

Release = tuple[int, ...]
STRICTEST: Release = (1, 14, 20)  # it permits nothing that another release refuses
UNPRIVILEGED: Release = (1, 17)
NODE_AGENT = "kubectl-ko-node-agent"

# By package; of Ubuntu's base only the common ones. The image has no nft before 1.17, and no nc, nmap, jq or iperf3.
PROGRAMS = {
    "base": """awk basename bash cat chmod chown cp cut date dd df diff dirname dmesg du echo env false find grep gzip
        head hostname id kill ln ls mkdir mktemp mv nice nsenter printf readlink rm rmdir sed seq setpriv setsid sh
        sha256sum sleep sort stat stty sync tail tar tee test timeout touch tr true uname uniq unshare wc xargs yes""",
    "procps": "free pgrep pkill ps sysctl top",
    "iproute2": "bridge ip nstat ss tc",
    "iptables": " ".join(
        f"ip{six}tables{variant}{action}"
        for six in ("", "6")
        for variant in ("", "-nft", "-legacy")
        for action in ("", "-save", "-restore")
    ),
    "network": """arping conntrack curl dig ethtool ipsec ipset ipvsadm ncat ndisc6 netstat nslookup ping ping6 tcpdump
        tracepath traceroute""",
    "other": "gobgp kubectl lsmod modinfo modprobe openssl python3",
    "openvswitch": "ovs-appctl ovs-dpctl ovs-ofctl ovs-vsctl ovs-vswitchd ovsdb-client ovsdb-server ovsdb-tool",
    "ovn": "ovn-appctl ovn-controller ovn-detrace ovn-ic-nbctl ovn-ic-sbctl ovn-nbctl ovn-northd ovn-sbctl ovn-trace",
}
_REMOVED_IN_1_17 = {"ncat", "netstat", "tcpdump"}
# The file capabilities that matter to a user other than root. ip has one too, but drops it for such a user.
_FILE_CAPABILITIES = {
    **dict.fromkeys(("conntrack", "ethtool", "ipset", "nft"), "+net_admin"),
    **dict.fromkeys(PROGRAMS["iptables"].split(), "+net_admin,+net_raw"),
    **dict.fromkeys(("arping", "ndisc6", "tcpdump"), "+net_raw"),
    **dict.fromkeys(("nsenter", "sysctl"), "+sys_admin"),
}
# In a cluster the pod's user owns the daemons and the mounts. Here root does, so what works on them stays root.
_USE_DAEMONS = {"sh", "bash", "kill", "pkill", *PROGRAMS["openvswitch"].split(), *PROGRAMS["ovn"].split()}
_NOBODY = ("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups")
_UNREADABLE = "/proc/sys/vm/drop_caches"  # even for root
_CNI_FILES = "/etc/cni/net.d"
_NAMESPACES = "/var/run/netns"


@dataclass(frozen=True)
class Container:
    """The rights of a container. ``mounts`` has those of _CNI_FILES and _NAMESPACES that come from the node."""

    is_root: bool = False
    mounts: tuple[str, ...] = ()
    sees_node_processes: bool = False
    has_sys_admin: bool = True


# The label app -> the first release with these rights.
CONTAINERS: dict[str, dict[Release, Container]] = {
    "ovs": {
        (1, 12): Container(is_root=True, mounts=(_NAMESPACES,), sees_node_processes=True),
        (1, 13): Container(sees_node_processes=True),
        (1, 17): Container(sees_node_processes=True, has_sys_admin=False),
    },
    "kube-ovn-cni": {
        (1, 12): Container(is_root=True, mounts=(_NAMESPACES, _CNI_FILES), sees_node_processes=True),
        (1, 13): Container(is_root=True, mounts=(_NAMESPACES,), sees_node_processes=True),
        (1, 14, 16): Container(is_root=True, mounts=(_NAMESPACES,)),
        (1, 14, 23): Container(is_root=True, mounts=(_NAMESPACES,), sees_node_processes=True),
        (1, 17): Container(mounts=(_NAMESPACES,), sees_node_processes=True, has_sys_admin=False),
    },
    NODE_AGENT: {
        (1, 17): Container(is_root=True, mounts=(_NAMESPACES, _CNI_FILES), sees_node_processes=True)
    },
    **{
        app: {(1, 12): Container(is_root=True), (1, 13): Container()}
        for app in ("ovn-central", "kube-ovn-controller", "kube-ovn-monitor", "kube-ovn-pinger")
    },
}


class Image:
    """Confines the commands in Kube-OVN's pods to what ``release`` offers."""

    def __init__(self, release: Release = STRICTEST) -> None:
        self.release = release
        self._refused: set[str] = set()

    def confine(self, app: str, command: Command) -> Command:
        """Return a command as it runs in the pods with this label; unchanged for those with another image."""
        if app not in CONTAINERS or not command.argv:
            return command
        container = CONTAINERS[app][max(first for first in CONTAINERS[app] if first <= self.release)]
        enter, *options = command.prefix
        return replace(
            command,
            prefix=[shutil.which(enter, path=PATH) or enter, *options, *_rights(container, command.argv)],
            argv=[self._as_mounted(container, word) for word in command.argv],
            environment={**command.environment, "PATH": str(self._directory / "bin")},
        )

    def has(self, program: str) -> bool:
        """Return whether the image has a program."""
        return program in self._programs()

    def _programs(self) -> set[str]:
        programs = set(" ".join(PROGRAMS.values()).split())
        return programs if self.release < UNPRIVILEGED else programs - _REMOVED_IN_1_17 | {"nft"}

    @contextmanager
    def without(self, program: str) -> Iterator[None]:
        """Remove a program from the image while the block runs."""
        link = self._directory / "bin" / program
        removed = link.rename(self._directory / program)
        try:
            yield
        finally:
            removed.rename(link)

    @contextmanager
    def refusing(self, *files: str) -> Iterator[None]:
        """Deny the permission to read files while the block runs."""
        self._refused.update(files)
        try:
            yield
        finally:
            self._refused.difference_update(files)

    @cached_property
    def _directory(self) -> Path:
        """A directory that all pods see, with the programs in bin/, and an empty directory."""
        directory = Path(tempfile.mkdtemp(prefix="ko-lab-image-", dir="/run"))
        weakref.finalize(self, shutil.rmtree, directory, ignore_errors=True)
        directory.chmod(0o755)
        (directory / "empty").mkdir()
        (directory / "bin").mkdir()
        for name in self._programs():
            (directory / "bin" / name).symlink_to(shutil.which(name, path=PATH) or f"/usr/bin/{name}")
        return directory

    def _as_mounted(self, container: Container, word: str) -> str:
        """Return an argument, with the path of what the container finds in place of a file that it lacks."""
        if word in self._refused:
            return f"{_UNREADABLE}/" if word == _CNI_FILES else _UNREADABLE
        for mount in {_CNI_FILES, _NAMESPACES}.difference(container.mounts):
            word = word.replace(mount, str(self._directory / "empty"))
        return word


def release_of(image: str) -> Release:
    """Return the release in the tag of an image; STRICTEST if it names none."""
    tag = re.search(r":v(\d+)\.(\d+)\.(\d+)", image)
    return tuple(map(int, tag.groups())) if tag else STRICTEST


def program_of(argv: Sequence[str]) -> str:
    """Return the name of the program that a command starts, after timeout(1)."""
    words = (word for word in argv if word != "timeout" and word[:1] not in "-0123456789")
    return Path(next(words, "")).name


def _rights(container: Container, argv: Sequence[str]) -> list[str]:
    """Return the words that take from a command what its container does not permit."""
    program = program_of(argv)
    if program in ("ps", "top") and not container.sees_node_processes:
        return ["unshare", "--pid", "--fork", "--mount-proc"]
    if program in ("nsenter", "sysctl") and not container.has_sys_admin:
        return [*_NOBODY, "--inh-caps=-all"]
    if program == "sh" and not container.is_root and _NAMESPACES in container.mounts:
        # cni-server queries no daemon. The capabilities stand for those of ipset and iptables in a batch.
        return [*_NOBODY, "--inh-caps=+net_admin,+net_raw", "--ambient-caps=+net_admin,+net_raw"]
    if container.is_root or program in _USE_DAEMONS or any(word.startswith(MOUNTS) for word in argv):
        return []
    capabilities = _FILE_CAPABILITIES.get(program, "-all")
    return [*_NOBODY, f"--inh-caps={capabilities}", f"--ambient-caps={capabilities}"]
