"""Name the switches of Kube-OVN's charts with which verdicts were not compared with real connections.

These were compared, in groups, on two-node clusters with Kube-OVN 1.16.2 (``make test-cluster``):

- On: ENABLE_ANP, ENABLE_COMPACT, ENABLE_ECMP, ENABLE_EXTERNAL_VPC, ENABLE_MIRROR, ENABLE_OVN_LB_PREFER_LOCAL,
  ENABLE_SSL, ENABLE_TPROXY, SET_VXLAN_TX_OFF, apiNad.
- Off: CHECK_GATEWAY, ENABLE_BIND_LOCAL_IP, ENABLE_EIP_SNAT, ENABLE_KEEP_VM_IP, ENABLE_LB,
  ENABLE_LIVE_MIGRATION_OPTIMIZE, ENABLE_METRICS, ENABLE_NAT_GW, ENABLE_NP, LS_CT_SKIP_DST_LPORT_IPS, and on an overlay
  LS_DNAT_MOD_DL_DST.
- Set: EXCLUDE_IPS, NET_STACK, NODE_LOCAL_DNS_IP, NP_ENFORCEMENT, SKIP_CONNTRACK_DST_CIDRS, TUNNEL_TYPE=vxlan, an MTU,
  other names for the VPC and subnets, and NETWORK_TYPE=vlan, also with LOGICAL_GATEWAY or U2O_INTERCONNECTION.

In that release, POD_NIC_TYPE=internal-port has no effect, nor has lax enforcement in the chart v2. With another
DEFAULT_VPC, kube-ovn-cni needs ``--cluster-router``, which neither chart sets. Without metrics, the pinger's probes
fail.
"""

from collections.abc import Iterator, Sequence

from ko_tui.backend.access.cluster.components import OVS_DPDK, SPEAKER
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.control_plane.subject import Components
from ko_tui.backend.network.control_plane.workloads import all_components
from ko_tui.texts.i18n import N_


class UntestedSwitches(Problem, frozen=True):
    key = "install.untested"
    severity = Severity.INFO
    title = N_("ko-tui was not tested with {switches}")
    impact = N_("Verdicts that depend on these settings may be wrong.")
    advice = N_("To confirm a trace with a real connection: ko-tui trace SOURCE DESTINATION --probe")
    switches: str


@Components.check
def check_switches(model: Model, subject: Components) -> Iterator[Problem]:
    """Check that no untested switch is on."""
    if switches := _untested_switches(model):
        yield UntestedSwitches(subject, ", ".join(switches))


@fact("components")
def _untested_switches(model: Model) -> Sequence[str]:
    """Return those that are on, by their names in the chart kube-ovn. Only kube-ovn-v2 has the speaker."""
    running = {component.name: component for component in all_components(model) if component.wanted}
    switches = {
        "ENABLE_DNS_NAME_RESOLVER": model.flags.enable_dns_name_resolver,
        "ENABLE_IC": model.cluster.app_pods("ovn-ic-controller"),
        "ENABLE_LB_SVC": model.flags.enable_lb_svc,
        "ENABLE_OVN_IPSEC": model.flags.enable_ovn_ipsec,
        "EXCHANGE_LINK_NAME": model.flags.default_exchange_link_name,
        "HW_OFFLOAD": any(component.has_offload for component in running.values()),
        "HYBRID_DPDK": OVS_DPDK in running,
        "NON_PRIMARY_CNI": model.flags.non_primary_cni_mode,
        "bgpSpeaker": SPEAKER in running,
    }
    return [name for name, is_on in switches.items() if is_on]
