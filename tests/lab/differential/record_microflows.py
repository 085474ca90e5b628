"""Record which microflows the installed ovn-trace accepts, for every predicate and field.

Run ``python -m tests.lab.differential.record_microflows``, also under ``tests/with-ovn 25.03``.
tests/unit/ovn/test_microflows_recorded.py replays the result.
"""

import json
import lzma
from collections.abc import Iterator
from itertools import product

from ko_tui.ovn.language.symbols import Symbol, table
from ko_tui.ovn.ovsdb.file import loads
from ko_tui.ovn.simulate.simulator import Simulator
from tests.lab.differential.ovn import ScratchOvn
from tests.support.folders import FIXTURES

FOLDER = FIXTURES / "simulate"
OF_PREDICATES = ("{0}", "{0} == 1", "{0} != 0", "{0} == {{1}}", "!{0}", "{0} == 0", "{0} != 1", "!({0} == 0)")
OF_FIELDS = ("{0} == 1", "{0} != 0", "!({0} != 1)", "{0} == 1/1", "{0} <= 1", "{0} > {1}", "{0} == {{0, 1}}")
OF_PORTS = ('{0} == "p"', '{0} == {{"p"}}', '!({0} != "p")')


def microflows(symbol: Symbol) -> Iterator[str]:
    """Yield the ways to test a symbol, alone and in packets of several types."""
    forms: tuple[str, ...] = OF_FIELDS if symbol.width else OF_PORTS
    packets = ["", "ip4 && "] if symbol.prerequisites else [""]
    if symbol.kind == "predicate":
        forms = OF_PREDICATES
        packets = ["", "ip4 && ", "ip6 && ", "eth.type == 0x8100 && "]
    lower_half = hex((1 << symbol.width) - 1 >> 1)
    for packet, form in product(packets, forms):
        yield f'inport == "p" && {packet}{form.format(symbol.name, lower_half)}'


def traced_packets(ovn: ScratchOvn, symbol: Symbol) -> dict[str, str | None]:
    """Return the first line of each trace, which is its packet; None where ovn-trace refuses the microflow."""
    packets: dict[str, str | None] = {}
    for microflow in microflows(symbol):
        real = ovn.trace(["--minimal", "s", microflow], seconds=5)
        if real.returncode == 0:  # else there is no verdict
            packets[microflow] = real.stdout.splitlines()[0] if real.stdout.startswith("# ") else None
    return packets


def main() -> None:
    with ScratchOvn() as ovn:
        ovn.nbctl("ls-add", "s", "--", "lsp-add", "s", "p")
        ovn.settle()
        database = ovn.southbound()
        southbound = Simulator(loads(database, "southbound")).southbound
        symbols = table(southbound.version).values()
        packets = {one.name: traced_packets(ovn, one) for one in symbols if one.kind != "ovn_field"}
    recorded = json.dumps({"southbound": database.decode(), "packets": packets}, indent=0)
    (FOLDER / f"microflows-{southbound.release}.json.xz").write_bytes(lzma.compress(recorded.encode()))


if __name__ == "__main__":
    main()
