"""The OVN releases that ko-tui supports, in order.

Source: Kube-OVN release images (1.10 and 1.11 ship OVN 22.03, 1.12 ships 22.12, 1.13 and 1.14 ship 24.03,
1.15 and 1.16 ship 25.03).
"""

import re
from collections.abc import Iterable
from typing import Literal, get_args

OvnVersion = Literal["22.03", "22.12", "23.03", "24.03", "25.03", "26.03", "26.09"]
KNOWN: tuple[OvnVersion, ...] = get_args(OvnVersion)
DEFAULT: OvnVersion = "25.03"
_RELEASE = r"(?<!\d)\d\d\.\d\d(?!\d)"  # these sort as text


def known_release(text: str) -> OvnVersion | None:
    """Return the release that ``text`` names (``26.03.1`` -> ``26.03``); None for one that is not known."""
    release = re.search(_RELEASE, text)
    return next((version for version in KNOWN if release and version == release[0]), None)


def nearest(text: str) -> OvnVersion:
    """Return the known release nearest below ``text`` (``ovn-nbctl 24.09.1`` -> ``24.03``); DEFAULT without one."""
    release = re.search(_RELEASE, text)
    if not release:
        return DEFAULT
    return max((version for version in KNOWN if version <= release[0]), default=KNOWN[0])


def is_within(version: OvnVersion, releases: str) -> bool:
    """Return whether a range such as ``22.03-24.03``, ``24.03-`` or ``25.03`` includes a release; "" is all."""
    bounds = releases.split("-")
    return bounds[0] <= version <= (bounds[-1] or version)


def value_in(version: OvnVersion, positions: Iterable[str]) -> str:
    """Return the value of a release among some that are written as ``VALUE@RANGE``; "" if it has none."""
    for position in positions:
        value, _, releases = position.partition("@")
        if is_within(version, releases):
            return value
    return ""
