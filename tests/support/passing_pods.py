"""Pods that come and go in a copy of the demo's southbound database, while a simulator follows and traces them."""

import json
from collections.abc import Iterator
from ipaddress import ip_address
from itertools import pairwise
from typing import Any
from uuid import UUID

from ko_tui.ovn import DEMO, SimulationOptions, Simulator, load_database
from ko_tui.ovn.ovsdb.database import Database

MODEL = "client.default"  # the port whose rows each pod gets
Rows = dict[tuple[str, str], dict[str, Any]]  # by table and UUID, in the notation of a file


class PassingPods:
    """A simulator in which each call of :meth:`replace` swaps the earlier pods for new ones."""

    def __init__(self) -> None:
        self._database = load_database(DEMO)
        self._simulator = Simulator(self._database)
        (binding,) = self._database.find("Port_Binding", where=[f"logical_port={MODEL}"])
        self._mac, self._address = binding["mac"].split()[:2]
        self._model = list(_rows_with(self._database, (f'\\"{MODEL}\\"', self._mac)))
        self._present: Rows = {}
        self.passed = 0

    def replace(self, count: int) -> None:
        """Delete the pods, create ``count`` others, and trace a packet between each and its neighbour."""
        numbers = range(self.passed, self.passed + count)
        self.passed += count
        new = {key: row for number in numbers for key, row in self._rows_of(number)}
        changes = dict.fromkeys(self._present) | new
        self._present = new
        self._database = self._database.changed((*key, row) for key, row in changes.items())
        self._simulator = self._simulator.updated(self._database, changes)
        for sender, receiver in pairwise(numbers):
            self._trace(sender, receiver)

    def _rows_of(self, number: int) -> Iterator[tuple[tuple[str, str], dict[str, Any]]]:
        name, mac, address = _identity(number)
        for position, (table, text) in enumerate(self._model):
            row = json.loads(
                text.replace(MODEL, name).replace(self._mac, mac).replace(self._address, address)
            )
            if table == "Port_Binding":
                row["tunnel_key"] = 1000 + number % 30_000
            yield (table, str(UUID(int=(number + 1) << 96 | position))), row

    def _trace(self, sender: int, receiver: int) -> None:
        name, mac, address = _identity(sender)
        target, target_mac, target_address = _identity(receiver)
        ends = f"eth.src == {mac} && eth.dst == {target_mac} && ip4.src == {address} && ip4.dst == {target_address}"
        packet = f'inport == "{name}" && {ends} && ip.ttl == 64 && udp.dst == 53'
        simulation = self._simulator.run(None, packet, SimulationOptions(ct=("new", "new")))
        assert simulation.trace().outputs == [target], simulation.text


def _identity(number: int) -> tuple[str, str, str]:
    """Return the port, MAC address and IP address of a pod."""
    mac = (0x0A5800000000 + number).to_bytes(6).hex(":")
    return f"pod-{number}.default", mac, str(ip_address("10.16.1.0") + number)


def _rows_with(database: Database, words: tuple[str, ...]) -> Iterator[tuple[str, str]]:
    """Yield the table and the JSON of the port binding and the flows that have one of the words."""
    for name in ("Port_Binding", "Logical_Flow"):
        for row in database.table(name)._rows.values():
            text = bytes(row).decode()
            if any(word in text for word in words):
                yield name, text
