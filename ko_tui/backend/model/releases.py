"""The releases of Kube-OVN whose rows are known."""

from __future__ import annotations

RECORDED_RELEASES = ((1, 17), (1, 16), (1, 15), (1, 14))
"""The releases that the writers are tested against, newest first."""
NEWEST_RELEASE = RECORDED_RELEASES[0]
OLDEST_RECORDED = RECORDED_RELEASES[-1]
OLDEST_RELEASE = (1, 12)


def is_recorded(release: tuple[int, int] | None) -> bool:
    """Return whether the writers are tested against a release. Of others, only the basic rows are compared."""
    return release in RECORDED_RELEASES


def always_shares_balancers(release: tuple[int, int] | None) -> bool:
    """Return whether all Services of a VPC share six load balancers. Otherwise only the rows show the layout.

    Kube-OVN's pull request 7378 gives each Service its own, and deletes the shared ones when they are empty.
    """
    return release is not None and release <= (1, 16)
