"""The actions that change the packet without leaving the table: assignments, lookups and checks.

Where ovn-trace makes an assumption, the simulator makes the same one.
Source: utilities/ovn-trace.c of OVN 22.03.8, 23.03.1 and 25.03.3; lib/meta-flow.c for when a field is written.
"""

from collections.abc import Sequence

from ko_tui.ovn.language.actions import Action, ActionCall, Assign, Exchange, Pipeline, ResultCall
from ko_tui.ovn.language.lexer import ip4, ip6, mac
from ko_tui.ovn.language.match import Constant, FieldRef, StringConstant
from ko_tui.ovn.simulate.matching import empty_scope
from ko_tui.ovn.simulate.options import Choices
from ko_tui.ovn.simulate.output_tree import OutputNode
from ko_tui.ovn.simulate.packet_format import flow_text
from ko_tui.ovn.simulate.packet_state import (
    Ct,
    Eth,
    FieldLocation,
    State,
    clear_conntrack,
    is_ip,
    locate_field,
)
from ko_tui.ovn.simulate.port_security import denied_in, denied_out
from ko_tui.ovn.simulate.southbound import V4_MAPPED, Datapath, Southbound, Vip

# ovn-trace uses the packet's current fields as those of the original direction (25.09 and later).
_ORIGINAL = {"ct_tp_dst": "tp_dst", "ct_proto": "nw_proto"}


class Effects:
    """Runs these actions for one trace."""

    def __init__(self, southbound: Southbound, choices: Choices) -> None:
        self.southbound = southbound
        self.choices = choices

    def locate(self, field: FieldRef) -> FieldLocation | None:
        return locate_field(self.southbound.version, field)

    def apply(
        self,
        action: Action,
        datapath: Datapath,
        state: State,
        pipeline: Pipeline,
        parent: OutputNode,
        stack: list[int],
    ) -> None:
        """Change ``state`` as ``action`` does and add ovn-trace's remarks to ``parent``."""
        if isinstance(action, Assign):
            self._assign(action, datapath, state)
        elif isinstance(action, Exchange):
            self._exchange(action, state)
        elif isinstance(action, ResultCall):
            self._apply_result(action, datapath, state, parent)
        elif isinstance(action, ActionCall):
            match action.name:
                case "ip.ttl--":
                    self._decrement(state, parent)
                case "push" | "pop":
                    self._stack(action, state, stack)
                case "log":
                    self._log(action, state, pipeline, parent)
                case _:
                    self._apply_call(action, datapath, state, parent)

    def advertise(self, state: State) -> None:
        """Turn a router solicitation into the advertisement: ovn-trace leaves it as it is."""

    def _assign(self, action: Assign, datapath: Datapath, state: State) -> None:
        target = self.locate(action.field)
        value = action.value
        if target is None or not self._is_writable(target, state):
            return
        if isinstance(value, FieldRef):
            source = self.locate(value)
            if source is not None and self._is_writable(source, state):
                target.write(state, source.read(state))
        elif isinstance(value, StringConstant):
            target.write(state, self.southbound.port_number(datapath, value.value) or 0)
        elif isinstance(value, Constant):
            kept = 0 if value.mask is None else target.read(state) & ~value.mask
            target.write(state, kept | value.value)

    def _is_writable(self, location: FieldLocation, state: State) -> bool:
        """Return whether Open vSwitch would write the field."""
        return location.prerequisite == "1" or empty_scope().predicate(location.prerequisite)(state)

    def _exchange(self, action: Exchange, state: State) -> None:
        left = self.locate(action.left)
        right = self.locate(action.right)
        if left and right and self._is_writable(left, state) and self._is_writable(right, state):
            first = left.read(state)
            second = right.read(state)
            left.write(state, second)
            right.write(state, first)

    def _decrement(self, state: State, parent: OutputNode) -> None:
        if not is_ip(state):
            parent.add("*** TTL decrement of non-IP packet")
        elif state["nw_ttl"]:
            state["nw_ttl"] -= 1
        else:
            parent.add("*** TTL underflow")

    def _stack(self, action: ActionCall, state: State, stack: list[int]) -> None:
        if action.name == "push":
            stack.append(self._read(action, "field", state))
        elif stack:
            self.write(action.arguments["field"], state, stack.pop())

    def _apply_call(self, action: ActionCall, datapath: Datapath, state: State, parent: OutputNode) -> None:
        name = action.name
        if name == "ct_clear":
            clear_conntrack(state)
        elif name in ("get_arp", "get_nd"):
            self._resolve_next_hop(action, datapath, state, parent)
        elif name == "ct_snat_to_vip":
            self._snat_to_vip(datapath, state, parent)
        elif name == "flood_remote":
            parent.add("/* Flood to all remote chassis */")

    def _resolve_next_hop(
        self, action: ActionCall, datapath: Datapath, state: State, parent: OutputNode
    ) -> None:
        macs = self.macs(datapath, self._neighbour(action, state)) or self.choices.assumed_macs
        state["eth.dst"] = macs[0] if macs else 0
        parent.add(f"/* MAC binding to {mac(macs[0])}. */" if macs else "/* No MAC binding. */")

    def macs(self, datapath: Datapath, neighbour: tuple[int, int]) -> Sequence[int]:
        """Return the MACs known for a port key and an address, the one to use first."""
        return datapath.neighbours.get(neighbour, ())

    def _neighbour(self, action: ActionCall, state: State) -> tuple[int, int]:
        """Return the port key and the address to look up."""
        port = self._read(action, "port", state)
        address = self._read(action, "address", state)
        location = self.locate(action.arguments["address"])
        return port & 0xFFFF, V4_MAPPED | address if location and location.width == 32 else address

    def _read(self, action: ActionCall, name: str, state: State) -> int:
        """Return the value of the field that is an argument."""
        location = self.locate(action.arguments[name])
        return location.read(state) if location is not None else 0

    def _apply_result(self, action: ResultCall, datapath: Datapath, state: State, parent: OutputNode) -> None:
        """Run an action of the form ``field = name(...)``."""
        match action.name:
            case "lookup_arp" | "lookup_nd" | "lookup_arp_ip" | "lookup_nd_ip":
                self._lookup_neighbour(action, datapath, state, parent)
            case "lookup_fdb":
                self._lookup_fdb(action, datapath, state, parent)
            case "get_fdb":
                self.write(action.field, state, datapath.fdb.get(self._read(action, "mac", state), 0))
            case "check_in_port_sec" | "check_out_port_sec":
                self._check_security(action, datapath, state)
            case "chk_lb_hairpin" | "chk_lb_hairpin_reply":
                self._hairpin(action, state, parent)
            case "dns_lookup":
                self._store_result(action, state, parent, 0, "*** dns_lookup action not implemented")
            case "ct_tp_dst" | "ct_proto" if not self.southbound.before("25.09"):
                self.write(action.field, state, state[_ORIGINAL[action.name]])
            case "get_remote_fdb":
                parent.add("/* The remote FDB table is different per each chassis. */")
            case "chk_evpn_arp":
                self._lookup_evpn(action, state, parent)
            case "nf_lookup_orig_inport":
                self._store_result(action, state, parent, 0, "/* Assumed nf_lookup_orig_inport miss. */")
            case "ct_state_save":
                saved = state["ct_state"] & 0xFF if state["ct_state"] & Ct.TRK else 0
                self._store_result(action, state, parent, saved, f"/* {action.field} = {saved}; */")
            case "put_dhcp_opts" | "put_dhcpv6_opts":
                self._assume_dhcp(parent)
                self.write(action.field, state, 1)
            case "put_nd_ra_opts":
                self.write(action.field, state, 1)
                self.advertise(state)
            case "dhcp_relay_req_chk" | "dhcp_relay_resp_chk":
                self._relay(action, state, parent)

    def _lookup_neighbour(
        self, action: ResultCall, datapath: Datapath, state: State, parent: OutputNode
    ) -> None:
        macs = self.macs(datapath, self._neighbour(action, state))
        if action.name.endswith("_ip"):
            is_bound = bool(macs)
            note = "MAC binding found."
        else:
            is_bound = self._read(action, "mac", state) in macs
            note = f"MAC binding to {mac(state['eth.dst'])} found."
        if not is_bound:
            note = "lookup failed - No MAC binding."
        self._store_result(action, state, parent, int(is_bound), f"/* {note} */")

    def _lookup_fdb(self, action: ResultCall, datapath: Datapath, state: State, parent: OutputNode) -> None:
        port = self._read(action, "port", state) & 0xFFFF
        if datapath.fdb.get(self._read(action, "mac", state)) == port:
            self._store_result(
                action, state, parent, 1, f"/* MAC lookup for {mac(state['eth.dst'])} found in FDB. */"
            )
        else:
            self._store_result(action, state, parent, 0, "/* lookup mac failed in mac learning table. */")

    def _lookup_evpn(self, action: ResultCall, state: State, parent: OutputNode) -> None:
        address = self._read(action, "address", state)
        location = self.locate(action.arguments["address"])
        text = ip4(address) if location and location.width == 32 else ip6(address)
        self._store_result(
            action, state, parent, 0, f"/* EVPN ARP lookup for {text}: not available in trace. */"
        )

    def _store_result(
        self, action: ResultCall, state: State, parent: OutputNode, value: int, note: str
    ) -> None:
        """Write the result of a lookup, and add ovn-trace's remark."""
        parent.add(note)
        self.write(action.field, state, value)

    def write(self, field: FieldRef, state: State, value: int) -> None:
        """Give a field a value."""
        location = self.locate(field)
        if location is not None:
            location.write(state, value)

    def _check_security(self, action: ResultCall, datapath: Datapath, state: State) -> None:
        incoming = action.name == "check_in_port_sec"
        port = datapath.ports.get(state["inport" if incoming else "outport"] & 0xFFFF)
        security = port.security if port else ()  # a port that does not exist has none
        denied = (denied_in if incoming else denied_out)(state, security)
        self.write(action.field, state, int(denied))

    def _vip(self, state: State) -> Vip | None:
        """Return the load balancer address that the packet was sent to before its translation."""
        v4 = V4_MAPPED | state["ct_nw_dst"]
        v6 = state["ct_ipv6_dst"]
        for vip in self.southbound.vips:
            if (vip.family == 4 and vip.address == v4) or vip.address == v6:
                return vip
        return None

    def _hairpin(self, action: ResultCall, state: State, parent: OutputNode) -> None:
        reply = action.name == "chk_lb_hairpin_reply"
        family = {Eth.IP: 4, Eth.IPV6: 6}.get(state["eth.type"], 0)
        same_address = (
            state["nw_src"] == state["nw_dst"] if family == 4 else state["ipv6_src"] == state["ipv6_dst"]
        )
        is_hairpin = family != 0 and bool(state["ct_state"] & Ct.DNAT) and same_address
        if self.southbound.before("22.09"):
            if reply:
                is_hairpin = False
                parent.add("*** chk_lb_hairpin_reply action not implemented")
        else:
            vip = self._vip(state)
            port = state["tp_dst"] if reply else state["ct_tp_dst"]
            is_hairpin = is_hairpin and vip is not None and vip.port == port
        self.write(action.field, state, int(is_hairpin))

    def _snat_to_vip(self, datapath: Datapath, state: State, parent: OutputNode) -> None:
        if self.southbound.before("22.09"):
            parent.add("*** ct_snat_to_vip action not implemented")
            return
        vip = self._vip(state)
        if vip is not None and vip.port == state["ct_tp_dst"]:
            is_original_destination = vip.address == (
                V4_MAPPED | state["ct_nw_dst"] if vip.family == 4 else state["ct_ipv6_dst"]
            )
            if is_original_destination:
                parent.add(f"/* nat(src={vip.text}) */")

    def _assume_dhcp(self, parent: OutputNode) -> None:
        parent.add("/* We assume that this packet is DHCPDISCOVER or DHCPREQUEST. */")

    def _relay(self, action: ResultCall, state: State, parent: OutputNode) -> None:
        if action.name == "dhcp_relay_req_chk":
            self._assume_dhcp(parent)
        else:
            parent.add(
                "/* We assume that this packet is DHCPOFFER or DHCPACK and DHCP broadcast flag is set. Dest IP is "
                "set to broadcast. Dest MAC is set to broadcast but in real network this is unicast which is "
                "extracted from DHCP header. */"
            )
            state["nw_dst"] = 0xFFFFFFFF
            state["eth.dst"] = 0xFFFFFFFFFFFF
        self.write(action.field, state, 1)

    def _log(self, action: ActionCall, state: State, pipeline: Pipeline, parent: OutputNode) -> None:
        direction = "IN" if pipeline == "ingress" else "OUT"
        arguments = action.arguments
        name = arguments["name"].value if "name" in arguments else ""
        parent.title(
            f"LOG: ACL name={name or '<unnamed>'}, direction={direction}, verdict={arguments['verdict']}, "
            f'severity={arguments["severity"]}, packet="{flow_text(state)}"'
        )
