"""The VIPs of the Services ovn-nb, ovn-sb and ovn-northd, which must follow their endpoints after an election."""

import asyncio
from contextlib import suppress

from tests.support.lab import central
from tests.support.lab.api.status import ApiError
from tests.support.lab.api.store import Change
from tests.support.lab.cluster import Lab
from tests.support.lab.handle import ApiOnlyLab
from tests.support.lab.objects.services import slice_name
from tests.support.lab.places import LabFailed
from tests.support.lab.topology import LEADER_SERVICES, NAMESPACE, NODES
from tests.support.lab.vips import LOAD_BALANCER

_RETRY_SECONDS = 0.2


async def follow_leaders(api: ApiOnlyLab, ovn: Lab) -> None:
    """Write the backends when the endpoints change, until cancelled."""
    loop = asyncio.get_running_loop()
    changed = asyncio.Event()

    def on_change(change: Change) -> None:
        if change.kind.kind == "EndpointSlice":
            with suppress(RuntimeError):  # the loop has closed
                loop.call_soon_threadsafe(changed.set)

    stop = api.server.store.listen(on_change)
    try:
        await _write_changes(api, ovn, changed)
    finally:
        stop()


async def _write_changes(api: ApiOnlyLab, ovn: Lab, changed: asyncio.Event) -> None:
    """Update the backends now, and whenever ``changed`` is set. Retry while the database has no leader."""
    written = {name: [NODES[0].ip] for name in LEADER_SERVICES}  # as recorded
    while True:
        changed.clear()
        try:
            wanted = {name: _endpoints(api, name) for name in LEADER_SERVICES}
            if wanted != written:
                await asyncio.to_thread(_write, ovn, wanted)
                written = wanted
        except ApiError:
            pass  # a slice is missing; its creation is a change
        except LabFailed:
            written = {}  # a write that times out may still be committed
            await asyncio.sleep(_RETRY_SECONDS)
            continue
        await changed.wait()


def _endpoints(api: ApiOnlyLab, service: str) -> list[str]:
    endpoints = api.get("EndpointSlice", slice_name(service, "IPv4"), NAMESPACE).get("endpoints") or []
    return [endpoint["addresses"][0] for endpoint in endpoints]


def _write(ovn: Lab, endpoints: dict[str, list[str]]) -> None:
    words = []
    for service, (address, port, _) in LEADER_SERVICES.items():
        vip = f'"{address}:{port}"'
        words += ["--", "remove", "Load_Balancer", LOAD_BALANCER, "vips", vip]
        if backends := ",".join(f"{ip}:{port}" for ip in endpoints[service]):
            words += ["--", "set", "Load_Balancer", LOAD_BALANCER, f'vips:{vip}="{backends}"']
    ovn.central_place(0).run("ovn-nbctl", "--timeout=2", f"--db={central.remotes('nb')}", *words)
