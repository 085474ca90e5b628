"""What each disruptive step interrupts.

Advice to restart, recreate or delete something has one of these placeholders, and ``i18n.translate`` fills it:
``"Recreate the pod ({interrupts_pod})."`` ``make lint`` refuses such advice without one. Give it only if the check has
established that it helps. Otherwise advise the next thing to read.
"""

PREFIX = "{interrupts_"
INTERRUPTIONS = {
    # Its Deployment has maxUnavailable: 100%.
    "{interrupts_controller}": "new pods and network changes wait for it; check the status again afterwards",
    "{interrupts_cni}": "new pods on that node wait for it",
    # start-ovs.sh stops ovs-vswitchd, unless the pod ends for an upgrade.
    "{interrupts_ovs}": "interrupts all pod traffic on that node",
    # One pod of ovn-central runs a server of each database.
    "{interrupts_central}": "NB and SB stop unless the others have quorum",
    "{interrupts_member}": "it can never rejoin with its file",
    "{interrupts_cluster}": "stops ovn-central, and interrupts pod traffic on all nodes",
    "{interrupts_node}": "stops all its pods",
    "{interrupts_pod}": "ends its processes and connections",
    "{interrupts_owner}": "ends its connections, and the processes of a pod",
    "{interrupts_gateway}": "ends all connections through the gateway",
    "{interrupts_port}": "no traffic passes it until it is back",
    "{interrupts_traffic}": "ends any traffic that relies on it",
    "{interrupts_connections}": "ends the matching connections",
    "{interrupts_neighbour}": "packets wait until the address is resolved again",
    "{interrupts_address}": "any pod can then get it",
    "{interrupts_block}": "also unblocks all else that it matches",
}
