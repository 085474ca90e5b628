"""One client in the lab, its targets, and changes that break its connections."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from tests.support.faults.making import at
from tests.support.lab.running import RunningLab
from tests.support.lab.sockets import ask

CLIENT, SERVER, NODE = "default/server", "default/web-1", "kube-ovn-worker"
POD, DNS, WEB = "10.16.0.13 tcp 8080", "10.96.0.10 udp 53", "10.96.0.100 tcp 80"
UNDO_ACLS = "nb: acl-del ovn-default"


@contextmanager
def changed(lab: RunningLab, change: str, undo: str) -> Iterator[None]:
    at(lab, f"{CLIENT}: ip neigh flush all")
    at(lab, change)
    lab.cluster.sync()
    at(lab, f"{NODE}: ovs-appctl revalidator/purge")
    try:
        yield
    finally:
        at(lab, undo or change.replace(" add ", " del "))
        lab.cluster.sync()


def connects(lab: RunningLab, target: str, attempts: int = 1) -> bool:
    """Return whether the client gets a reply. If not, remove its attempts, which a trace would take as evidence."""
    address, protocol, port = target.split()
    if any(ask(lab.cluster, CLIENT, address, int(port), protocol.upper(), 0.5) for _ in range(attempts)):
        return True
    lab.cluster.flush_connections()
    return False


def read_outcome(document: Mapping[str, Any]) -> str:
    """Return "passes" for an allowed trace that was read to its sockets apart from the wire; else its outcome."""
    hops = [hop for path in document.get("paths", ()) for hop in (*path["request"], *path["reply"])]
    assumed = {hop["part"] for hop in hops if hop["basis"] == "assumed"}
    is_whole = assumed <= {"wire"} and any(hop["part"] == "socket" for hop in hops)
    return "passes" if document["outcome"] == "allowed" and is_whole else document["outcome"]
