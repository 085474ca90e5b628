"""A second availability zone without nodes, which real ovn-ic daemons connect to the lab. It ends with the lab."""

from collections.abc import Callable

from tests.support.lab import central
from tests.support.lab.cluster import Lab
from tests.support.lab.places import until
from tests.support.lab.topology import DEFAULT_VPC, GATEWAY_NODE, node

ZONE = "az2"
_FOLDER = "/var/run/ovn/zone"
_START = """
    mkdir {folder}; cd {folder}
    start() {{ "$@" --detach --no-chdir -vconsole:off --log-file=$PWD/$name.log --unixctl=$PWD/$name.ctl; }}
    for name in nb sb ic-nb ic-sb; do
        ovsdb-tool create $name.db /usr/share/ovn/ovn-$name.ovsschema
        start ovsdb-server $PWD/$name.db --remote=punix:$PWD/$name
    done
    export OVN_NB_DB=unix:$PWD/nb OVN_SB_DB=unix:$PWD/sb OVN_IC_NB_DB=unix:$PWD/ic-nb OVN_IC_SB_DB=unix:$PWD/ic-sb
    ovn-nbctl init
    ovn-ic-nbctl ts-add ts
    name=northd; start ovn-northd
    name=ic-there; start ovn-ic
    name=ic-here; start ovn-ic --ovnnb-db={nb} --ovnsb-db={sb}
"""


class OtherZone:
    """Both zones advertise and learn routes, as with Kube-OVN's ``auto-route``."""

    def __init__(self, lab: Lab) -> None:
        self._lab = lab
        self._place = lab.central_place(0)
        self._place.script(_START.format(folder=_FOLDER, nb=central.remotes("nb"), sb=central.remotes("sb")))
        self._nbctl(
            "lr-add",
            DEFAULT_VPC,
            "--",
            "lrp-add",
            DEFAULT_VPC,
            "subnets",
            "02:00:00:00:01:01",
            "10.99.0.1/16",
        )
        _join(lab.nbctl, "az1", 1)
        _join(self._nbctl, ZONE, 2)
        lab.nbctl("lrp-set-gateway-chassis", "az1-ts", node(GATEWAY_NODE).chassis)

    def set_gateways(self, *networks: str) -> None:
        """Replace its subnets. Each is given as ``GATEWAY/LENGTH``."""
        self._nbctl("set", "Logical_Router_Port", "subnets", f"networks={','.join(networks)}")

    def wait_for_routes(self, *prefixes: str) -> None:
        """Wait until the lab has learned exactly these routes, and its nodes have their flows."""

        def learned() -> set[str]:
            lines = self._lab.nbctl("lr-route-list", DEFAULT_VPC).splitlines()
            return {line.split()[0] for line in lines if "(learned)" in line}

        until(lambda: learned() == set(prefixes), f"the routes {prefixes}", step=0.1)
        self._lab.sync()

    def _nbctl(self, *words: str) -> str:
        return self._place.run("ovn-nbctl", f"--db=unix:{_FOLDER}/nb", *words).stdout


def _join(nbctl: Callable[..., str], zone: str, number: int) -> None:
    nbctl("set", "NB_Global", ".", f"name={zone}", "options:ic-route-adv=true", "options:ic-route-learn=true")
    nbctl("wait-until", "Logical_Switch", "ts")
    nbctl("lrp-add", DEFAULT_VPC, f"{zone}-ts", f"02:00:00:00:02:0{number}", f"169.254.100.{number}/24")
    columns = ("type=router", "addresses=router", f"options:router-port={zone}-ts")
    nbctl("lsp-add", "ts", f"ts-{zone}", "--", "set", "Logical_Switch_Port", f"ts-{zone}", *columns)
