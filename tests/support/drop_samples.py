"""Receive samples of dropped packets in the lab."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Iterator
from dataclasses import dataclass, field

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.drops.packets import DroppedPacket
from ko_tui.backend.commands.drops.sampling import SamplingSummary, sample_dropped_packets
from ko_tui.backend.commands.operations.temporary.drop_sampling import plan_sampling
from ko_tui.ovn.explain.objects import owner_label
from tests.support.drop_traffic import Kind
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab

ENDS = {
    "NetworkPolicy ingress": ("default/server", "prod/api-6b9f7", "icmp"),
    "NetworkPolicy egress": ("default/web-0", "default/client", "icmp"),
    "security group": ("default/server", "prod/db-0:22", "tcp"),
    "subnet ACL": ("default/multi", "default/multi-peer", "icmp"),
    "port security": ("default/server (10.16.0.99)", "default/client", "icmp"),
    "no route": ("vpc2/tenant-a", "198.51.100.1", "icmp"),
    "TTL": ("vpc2/tenant-a", "198.51.100.1", "udp"),
    "unknown destination": ("default/server", "10.16.0.200", "icmp"),
    "Service without endpoints": ("default/server", "svc/default/empty:80", "tcp"),
    "default drop": ("0.0.0.0", "0.0.0.0", "ip proto 0"),
}


@dataclass
class Watching:
    """Packets as they come; ``result`` once it is over."""

    packets: list[DroppedPacket] = field(default_factory=list)
    texts: list[str] = field(default_factory=list)
    result: SamplingSummary | None = None
    foreign: int = 0  # datagrams that another process has sent to a listener

    def named(self, kind: Kind) -> int:
        """How many packets have the ends, the rule, the object and the node of their kind."""
        wanted = (*ENDS[kind.name], kind.reason, kind.object, kind.node)
        return sum(
            (p.source, p.destination, p.protocol, p.reason, owner_label(p.owner), p.node) == wanted
            for p in tuple(self.packets)
        )


@contextlib.contextmanager
def receiving(lab: RunningLab) -> Iterator[Watching]:
    """Have the packets that a lab drops received in a thread; at the end the configuration is as before."""
    seen, cancel = Watching(), Cancel()
    options = SessionOptions(kubeconfig=str(lab.kubeconfig), context="admin", mode="allow-write")
    session = open_session(options)
    plan = plan_sampling(session)

    def watch() -> None:
        seen.result = sample_dropped_packets(
            session, plan, cancel=cancel, on_packets=seen.packets.extend, on_text=seen.texts.append
        )

    thread = threading.Thread(target=watch)
    thread.start()
    try:
        until(lambda: "receiving from 3 of 3 nodes" in seen.texts or not thread.is_alive(), "the samples")
        yield seen
    finally:
        cancel.cancel()
        thread.join()
        session.close()
