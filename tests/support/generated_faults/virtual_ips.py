"""A virtual IP that one of two pods holds, as with keepalived, and its faults."""

from contextlib import ExitStack

from tests.support.generated_faults.change import Change, Draw, shell, together
from tests.support.generated_faults.connections import PLAIN_PODS, VIRTUAL_IP, Connection
from tests.support.generated_faults.databases import northbound
from tests.support.generated_faults.objects import edited
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import Pod, subnet

_PORT = f"ovn-default-vip-{VIRTUAL_IP}"
_ADD, _REMOVE = (f"ip addr {verb} {VIRTUAL_IP}/32 dev eth0" for verb in ("replace", "del"))


def _parents(connection: Connection) -> tuple[Pod, Pod]:
    """Return the pod that holds the address, and the standby."""
    holder = connection.servers[0].pod
    assert holder
    return holder, next(pod for pod in PLAIN_PODS if pod not in (holder, connection.client.pod))


def _port_security(pod: Pod, *more: str) -> str:
    return f"lsp-set-port-security {pod.lsp} '{' '.join((pod.mac, *pod.ips, *more))}'"


def virtual_ip(connection: Connection) -> Change:
    """Return the change that gives the server of a connection its virtual IP."""
    holder, standby = parents = _parents(connection)
    commands = (
        f"lsp-add {holder.subnet} {_PORT} -- lsp-set-type {_PORT} virtual",
        f"lsp-set-options {_PORT} virtual-ip={VIRTUAL_IP} virtual-parents={holder.lsp},{standby.lsp}",
        *(_port_security(pod, VIRTUAL_IP) for pod in parents),
    )
    note = {"ovn.kubernetes.io/port_vips": VIRTUAL_IP}

    def announce(lab: RunningLab, _: ExitStack) -> None:
        """OVN binds the port to the pod that uses the address in an ARP request."""
        lab.shell(
            holder.key,
            f"ip neigh flush all; ping -c1 -W0.2 -I {VIRTUAL_IP} {subnet(holder.subnet).gateways[0]}",
        )
        lab.cluster.sync()

    parts = [
        edited("Subnet", holder.subnet, "", lambda item: item["spec"].update(vips=[VIRTUAL_IP])),
        *(
            edited("Pod", pod.name, pod.namespace, lambda item: item["metadata"]["annotations"].update(note))
            for pod in parents
        ),
        northbound(" -- ".join(commands)),
        shell(holder.key, _ADD, _REMOVE),
        Change("announce it", announce, ()),
    ]
    return together(f"{holder.key} holds the virtual IP {VIRTUAL_IP}; {standby.key} is its standby", parts)


def _fault(draw: Draw) -> Change:
    holder, standby = _parents(draw.connection)
    address = draw.one(VIRTUAL_IP, holder.ips[0])
    return draw.one(
        shell(holder.key, _REMOVE, _ADD, VIRTUAL_IP, "address|virtual"),
        northbound(_port_security(draw.one(holder, holder, standby)), "port.security"),
        northbound(f"acl-add {holder.subnet} to-lport 2500 'ip4.dst == {address}' drop", "ACL"),
        northbound(f"set Logical_Switch_Port {_PORT} options:virtual-parents={standby.lsp}", "virtual"),
    )


VIRTUAL_IPS = (_fault,)
