"""The releases of Kube-OVN whose rows are known."""

RECORDED_VERSIONS = ((1, 17, 6), (1, 16, 24), (1, 16, 2), (1, 15, 24), (1, 14, 20))
"""The versions that the writers are tested against, newest first. Any other patch release can write other rows."""
RECORDED_RELEASES = tuple(dict.fromkeys(version[:2] for version in RECORDED_VERSIONS))
NEWEST_RELEASE = RECORDED_RELEASES[0]
OLDEST_RECORDED = RECORDED_RELEASES[-1]
OLDEST_RELEASE = (1, 12)


def is_modelled(release: tuple[int, int] | None) -> bool:
    """Return whether all rows of a release are compared. Of older ones, only the basic rows are.

    A newer or unknown release is compared with the newest model. A packet then decides whether a difference matters.
    """
    return release is None or release >= OLDEST_RECORDED


def expected_version(release: tuple[int, int], tagged: tuple[int, int, int] | None) -> tuple[int, int, int]:
    """Return the version of a release whose rows are expected: that of the image's tag, else the newest recorded."""
    return next(
        (each for each in (tagged, *RECORDED_VERSIONS) if each and each[:2] == release), (*release, 0)
    )


def always_shares_balancers(release: tuple[int, int] | None) -> bool:
    """Return whether all Services of a VPC share six load balancers. Otherwise only the rows show the layout.

    Kube-OVN 1.17 gives each Service its own. After an upgrade, it deletes the shared ones when they are empty.
    """
    return release is not None and release <= (1, 16)
