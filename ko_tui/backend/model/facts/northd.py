"""The release and the options of ovn-northd, and what depends on them."""

from collections.abc import Mapping

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.unread import read_or
from ko_tui.ovn.versions import DEFAULT, OvnVersion, nearest
from ko_tui.util.regex import regex

NORTHD_STATUS = ("ovn-appctl", "-T", "5", "-t", "ovn-northd", "status")
OPTIONS_AGE = 60.0  # seconds
_RELEASE = regex(r"(\d\d)\.(\d\d)\b")


def northd_options(cluster: Cluster) -> Mapping[str, str]:
    """Return the options of NB_Global, as ovn-northd has copied them to SB_Global. Raises ClusterError."""
    rows = cluster.rows("sb", "SB_Global", ("options",), max_age=OPTIONS_AGE).value
    return (rows[0]["options"] or {}) if rows else {}


def northd_version(cluster: Cluster) -> str:
    """Return the version that ovn-northd has recorded, such as ``25.03.1``, or "". Raises ClusterError."""
    return northd_options(cluster).get("northd_internal_version", "").partition("-")[0]


def northd_release(cluster: Cluster) -> tuple[int, int]:
    """Return the release of ovn-northd, such as (25, 3); (0, 0) if it has not recorded it. Raises ClusterError."""
    release = _RELEASE.match(northd_version(cluster))
    return (int(release[1]), int(release[2])) if release else (0, 0)


def ovn_version(cluster: Cluster, otherwise: OvnVersion = DEFAULT) -> OvnVersion:
    """Return the known release that is nearest to that of ovn-northd; ``otherwise`` if that cannot be read."""
    internal = read_or("", northd_version, cluster)
    return nearest(internal) if internal else otherwise
