"""The netfilter hooks that the packets of a connection pass."""

from dataclasses import dataclass

from tests.support.generated_faults.change import Draw

INCOMING, OUTGOING = ("PREROUTING", "INPUT"), ("OUTPUT", "POSTROUTING")
FORWARDED = ("PREROUTING", "FORWARD", "POSTROUTING")
ALL_CHAINS = (*INCOMING, "FORWARD", *OUTGOING)


@dataclass(frozen=True)
class Hook:
    """A chain in a pod or node, and the packets there. Only their ports are certain: addresses may be translated."""

    place: str
    chain: str
    protocol: str
    side: str  # "dport" for the request, "sport" for the reply
    ports: tuple[int, ...]
    source: str
    destination: str

    @property
    def iptables_match(self) -> str:
        option = f"-m multiport --{self.side}s" if len(self.ports) > 1 else f"--{self.side}"
        return f"-p {self.protocol} {option} {','.join(map(str, self.ports))}"

    @property
    def nft_match(self) -> str:
        return f"{self.protocol} {self.side} {{ {', '.join(map(str, self.ports))} }}"


def random_hook(draw: Draw, chains: tuple[str, ...] = ALL_CHAINS) -> Hook:
    """Return a hook on the path of the request or the reply, in one of some chains."""
    connection = draw.connection
    client, server = connection.client, draw.server
    stops = [(client.place, OUTGOING, INCOMING)] if client.node else []
    if server.node:
        stops.append((server.place, INCOMING, OUTGOING))
    if connection.router:
        stops += [(connection.router.name, FORWARDED, FORWARDED)] * 2
    ports = tuple(sorted({connection.port, connection.server_port}))
    hooks = []
    for place, request, reply in stops:
        called = connection.address if place == client.place else server.address
        hooks += [
            Hook(place, each, connection.protocol, "dport", ports, client.address, called)
            for each in request * 2
        ]
        hooks += [
            Hook(place, each, connection.protocol, "sport", ports, called, client.address) for each in reply
        ]
    return draw.one(*(hook for hook in hooks if hook.chain in chains))


def filled(template: str, draw: Draw, hook: Hook) -> str:
    """Return a rule with values for the ``<names>`` in it. ``<!>`` and ``<!=>`` negate half of the time."""
    values = {
        "!": draw.one("!", ""),
        "!=": draw.one("!=", ""),
        "ip": "ip6" if draw.family == 6 else "ip",
        "family": "inet6" if draw.family == 6 else "inet",
        "version": draw.family,
        "length": 120 if draw.family == 6 else 24,
        "source": hook.source,
        "destination": hook.destination,
        "network": draw.prefix(hook.destination),
        "unused": draw.unused_address(),
        "protocol": hook.protocol,
        "port": draw.one(*hook.ports),
        "mac": draw.one(draw.pod.mac, draw.mac()),
        "packets": hook.nft_match,
    }
    for name, value in values.items():
        template = template.replace(f"<{name}>", str(value))
    return template
