"""QoS rules whose meters drop the packets of a connection, and harmless ones."""

import subprocess
from contextlib import ExitStack

from tests.support.generated_faults.change import Change, Draw, together
from tests.support.generated_faults.databases import northbound
from tests.support.lab.places import run, until
from tests.support.lab.running import RunningLab

_LOWEST = "rate=1 burst=1"  # in kbit: 125 bytes at once, and in each second


def _qos(draw: Draw, limit: str, match: str = "ip") -> Change:
    direction, field = draw.one(("from-lport", "inport"), ("to-lport", "outport"))
    rule = f"{direction} {draw.number(100, 2000)} '{field} == \"{draw.pod.lsp}\" && {match}'"
    return northbound(f"qos-add {draw.subnet.name} {rule} {limit}", "meter|QoS")


def harmless_meter(draw: Draw) -> Change:
    """Return a rule with a rate that the connection does not reach, or with a low rate for other packets."""
    rate = draw.one(10_000, 100_000, 1_000_000)
    return draw.one(
        _qos(draw, f"rate={rate}"),
        _qos(draw, f"rate={rate} burst={rate} dscp={draw.number(1, 63)}"),
        _qos(draw, _LOWEST, f"{draw.protocol}.dst == {draw.number(9500, 9900)}"),
    )


def _exceeded_meter(draw: Draw) -> Change:
    """Return a rule with the lowest rate.

    The many connections to a Service exceed it. A single one would pass at times, so pings use up the rate.
    """
    rule = _qos(draw, _LOWEST)
    if draw.connection.service:
        return rule
    return together("", [rule, _pings(draw.pod.key, draw.subnet.gateways[0])], *rule.names)


def _pings(pod: str, address: str) -> Change:
    """Return a stream of packets that are smaller than any of a connection, and so get all tokens of a meter."""
    command = ("ping", "-q", "-s0", "-i0.01", "-w600", address)

    def apply(lab: RunningLab, stack: ExitStack) -> None:
        argv = ("ip", "netns", "exec", lab.cluster.netns(pod), *command)
        stack.callback(stack.enter_context(subprocess.Popen(argv, stdout=subprocess.DEVNULL)).kill)
        single = (*argv[:4], "ping", "-c1", "-s0", "-W0.1", address)
        until(lambda: run(*single, check=False).returncode, "the meter to drop a packet")

    return Change(f"{pod}: {' '.join(command)} &", apply, ())


METERS = (_exceeded_meter,)
