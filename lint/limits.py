"""Check the package against the limits of ``measures.py`` and the exceptions in ``exceptions.toml``.

python -m lint.limits            fails for a new or larger exception, and for one that is listed too high
python -m lint.limits --shrink   first lowers the list to the present values; it never raises or adds one
"""

import argparse
import sys
import tomllib
from collections.abc import Iterator, Mapping
from pathlib import Path

from lint.measures import LIMITS, Values, read_modules

PACKAGE = Path(__file__).parent.parent / "ko_tui"
EXCEPTIONS = Path(__file__).with_name("exceptions.toml")
HEADER = """\
# Places that exceed the limits of measures.py, with their values. This list may only shrink: `make format` lowers it.
# Edit it by hand only to follow code that was moved or renamed.
"""

Table = Mapping[str, Values]
"""Name of a limit -> place -> value."""


def measure(package: Path) -> Table:
    """Return the places of a package that exceed each limit."""
    modules = read_modules(package)
    return {name: limit.measure(modules) for name, limit in LIMITS.items()}


def violations(measured: Table, allowed: Table) -> Iterator[str]:
    """Yield a message for each place whose value differs from its exception."""
    for name, values in measured.items():
        exceptions = allowed.get(name, {})
        for place in sorted(values.keys() | exceptions.keys()):
            value = values.get(place, 0)
            listed = exceptions.get(place, 0)
            if value > listed:
                yield f"{place}: {name} is {value}, listed as {listed}. {LIMITS[name].advice}"
            elif value < listed:
                yield f"{place}: {name} is now below the listed {listed}. Run make format."


def shrunk(measured: Table, allowed: Table) -> Table:
    """Return the exceptions that are still needed, each at the lower of its listed and measured value."""
    return {
        name: {place: min(value, listed[place]) for place, value in measured[name].items() if place in listed}
        for name, listed in allowed.items()
    }


def to_toml(table: Table) -> str:
    """Return the text of ``exceptions.toml``."""
    lines = [HEADER.rstrip()]
    for name, values in table.items():
        lines.append(f"\n[{name}]")
        lines += [f'"{place}" = {value}' for place, value in sorted(values.items())]
    return "\n".join(lines) + "\n"


def main() -> int:
    """Print the violations. Return 1 if there are any."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--shrink", action="store_true")
    shrink = parser.parse_args().shrink
    measured = measure(PACKAGE)
    allowed: Table = tomllib.loads(EXCEPTIONS.read_text("utf-8"))
    if shrink:
        allowed = shrunk(measured, allowed)
        EXCEPTIONS.write_text(to_toml(allowed), "utf-8")
    messages = list(violations(measured, allowed))
    print("\n".join(messages) or f"Limits kept, with {sum(map(len, allowed.values()))} listed exceptions.")
    return 1 if messages else 0


if __name__ == "__main__":
    sys.exit(main())
