"""The names of OVN's two databases, and where an ovn-central pod has them."""

from typing import Literal

DatabaseName = Literal["nb", "sb"]
SCHEMA = {"nb": "OVN_Northbound", "sb": "OVN_Southbound"}
SOCKETS = {"nb": "unix:/var/run/ovn/ovnnb_db.sock", "sb": "unix:/var/run/ovn/ovnsb_db.sock"}


def database_path(database: DatabaseName) -> str:
    """Return the path of a database's file."""
    return f"/etc/ovn/ovn{database}_db.db"
