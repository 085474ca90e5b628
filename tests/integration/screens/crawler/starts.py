"""The clusters, and the screens at which a crawl starts."""

from typing import NamedTuple

from ko_tui.backend.access.cluster.options import SessionOptions
from tests.support.folders import FIXTURES

SIZES = ((80, 24), (160, 48))
CLUSTERS = {
    "demo": SessionOptions(demo=True),
    "recorded": SessionOptions(snapshot=str(FIXTURES / "real" / "real-v1.16.2.kosnap")),
}


class Start(NamedTuple):
    """A screen, and the ``steps`` that open it; see ``Program.do``.

    ``typed`` is a filter in two parts, each of which selects other rows. ``namespace`` must stay selected.
    """

    name: str
    steps: tuple[str, ...]
    typed: tuple[str, str] | None = None
    namespace: str = ""


def _starts(*, namespace: str, pod: str, blocked: str, dns: str, service: tuple[str, str]) -> list[Start]:
    return [
        Start("status", (":status",)),
        Start("pods", (":pods",)),
        Start("namespace", (":pods", f":ns {namespace}"), namespace=namespace),
        Start("why", (f":why {pod}",)),
        Start("builder", (":trace",)),
        Start("blocked", (f":trace {blocked}",)),
        Start("dns", (f":trace client {dns} udp 53",)),
        Start("step", (f":trace client {dns} udp 53", "d")),
        Start("external", (":trace client 8.8.8.8 tcp 443",)),
        Start("flows", (":flows",)),
        Start("acls", (":flows ovn-default ls_out_acl_eval",)),
        Start("openflow", (":openflow kube-ovn-worker",), typed=service),
    ]


STARTS = {
    "demo": [
        *_starts(
            namespace="prod",
            pod="vpc2/tenant-b",
            blocked="server prod/api tcp 80",
            dns="svc/kube-system/kube-dns",
            service=("nw_dst=10.96.0.1", "00,tp_dst=80"),
        ),
        Start("rerouted", (":trace web-0 svc/kube-system/kube-dns udp 53",)),
    ],
    "recorded": _starts(
        namespace="shop",
        pod="9lives/cat",
        blocked="client shop/web-1 tcp 80",
        dns="svc/kube-system/kube-dns",
        service=("nw_dst=10.96.0.1", "0,tp_dst=53"),
    ),
}
