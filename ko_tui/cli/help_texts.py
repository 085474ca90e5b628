"""The help of commands that are not queries yet."""
# ruff: noqa: E501

from ko_tui.i18n import N_

HELP = (
    N_("options"),
    N_("positional arguments"),
    N_("show this help message and exit"),
    N_("show program's version number and exit"),
    N_("commands:"),
    N_("Troubleshoot Kube-OVN networks. Without a command the terminal UI starts."),
    N_("cluster"),
    N_("path to the kubeconfig file"),
    N_("kubeconfig context to use"),
    N_("kubeconfig context where ovn-central runs, if in another cluster"),
    N_("namespace of pods and Services (default: that of the context)"),
    N_("namespace of Kube-OVN (default: KUBE_OVN_NS, else detected)"),
    N_("user to impersonate"),
    N_("group to impersonate; may be repeated"),
    N_("UID to impersonate"),
    N_("read a snapshot file instead of a live cluster"),
    N_("read the built-in demo snapshot"),
    N_("write access"),
    N_("allow commands that change the cluster; each asks for confirmation"),
    N_("block active probes and all but a short list of commands"),
    N_("confirm a change without a prompt: the name of its target"),
    N_("language of the output (default: from the locale)"),
    N_("configuration file"),
    N_("trace on in the cluster of this context or snapshot file where a packet leaves by a transit switch"),
    N_("show only Status, for a wall screen"),
    N_("disable mouse support"),
    N_("theme name; ansi uses the colours of the terminal"),
    N_("trace a packet and explain every stage"),
    N_("alias of trace"),
    N_("show which pods can connect to a destination, and why others cannot"),
    N_("show why a pod has no network, and what to do"),
    N_("show who has an address: pod, Service, node, EIP, gateway, or that it is free"),
    N_("show VPCs, subnets, gateways and physical networks as a tree"),
    N_("check who can connect to what against a file of tests"),
    N_("show which objects to change so that a connection works"),
    N_("show which connections a change would break or allow"),
    N_("count real packets at each point of the path, and show where they are lost"),
    N_("show dropped packets on all nodes, with the rule behind each drop"),
    N_("show the NetworkPolicy behind an ACL sample of OVN"),
    N_("explain OVN or OVS output, a match or an action; works offline"),
    N_("show control plane health; the exit status suits monitoring"),
    N_("NB database: status, kick, backup, dbstatus, restore"),
    N_("SB database: status, kick, backup, dbstatus"),
    N_("run ovn-nbctl on the NB leader"),
    N_("run ovn-sbctl on the SB leader"),
    N_("run ovn-ic-nbctl on the interconnection leader"),
    N_("run ovn-ic-sbctl on the interconnection leader"),
    N_("run ovs-vsctl on a node"),
    N_("run ovs-ofctl on a node"),
    N_("run ovs-dpctl on a node"),
    N_("run ovs-appctl on a node"),
    N_("capture packets of pods, VMs and nodes"),
    N_("check the health of Kube-OVN"),
    N_("check node settings that cause known problems"),
    N_("check the performance settings of every node"),
    N_("collect logs of every node into one archive"),
    N_("restart the components of Kube-OVN, one at a time"),
    N_("measure latency and throughput between nodes; creates pods"),
    N_("remove leftovers of interrupted runs of ko-tui"),
    N_("save the state of a cluster to a file"),
    N_("print the RBAC that ko-tui needs"),
    N_("check what your user is allowed to do"),
    N_("print the configuration, with every setting documented"),
    N_(
        "Trace a packet through OVN and explain every stage. The arguments are those of kubectl ko trace; a destination may also be svc/NAMESPACE/NAME[:PORT], a pod or a node. Exit status 0: delivered, or leaves OVN; 1: dropped, reply lost, or a difference by --ovs or --compare; 2: invalid request; 3: unknown, or a cluster error."
    ),
    N_("SOURCE DESTINATION [MAC] [PROTOCOL] [PORT]; ttl=1 is the same as --ttl 1"),
    N_("packet"),
    N_("default: 4 if both are possible"),
    N_("source port"),
    N_("time to live, or hop limit"),
    N_("destination MAC (default: the next hop's)"),
    N_("such as syn,ack or 0x12 (default: syn)"),
    N_("conntrack state, such as new or est,rpl; repeat it for each lookup"),
    N_("endpoint of the Service: a pod, or IP[:PORT]"),
    N_("source address (default: the pod's own)"),
    N_("source MAC (default: the pod's own)"),
    N_("ECMP next hop to use"),
    N_("default: ovn-trace"),
    N_("output and engine"),
    N_("print JSON (docs/trace-json.md)"),
    N_("print the raw output of ovn-trace, and with --ovs of ofproto/trace"),
    N_("print the summary form of ovn-trace: as pseudo-code"),
    N_("print the minimal form of ovn-trace: only actions that have an effect"),
    N_("print the detailed form of ovn-trace: the same as --raw"),
    N_("print all three output forms of ovn-trace"),
    N_("compare with ofproto/trace on each node of the path; exit 1 if they differ"),
    N_("name the object behind each flow (reads the databases)"),
    N_("for a drop: list the flows that came closest to matching"),
    N_("trace the reply instead of the request"),
    N_("do not check the return path"),
    N_("trace a second packet, such as 'default/other svc/web tcp 80', and show where they diverge (exit 1)"),
    N_("print the packet and the commands without running them"),
    N_("offline, on a saved SB database"),
    N_("the switch or router where the packet enters"),
    N_("the packet, in ovn-trace syntax"),
    N_("file with one JSON request per line; - is standard input"),
    N_(
        "Trace the same packet from every pod, VM and node, and show which sources cannot connect, and why. For a Service every endpoint is tried. Exit status 0: all sources can connect; 1: some cannot; 3: some are unknown. Without a destination: a table of all Services and how many pods of each namespace can connect."
    ),
    N_("DESTINATION [PROTOCOL] [PORT], as for trace: svc/default/web tcp 80"),
    N_("only sources that match, such as '^prod/'"),
    N_("list every source"),
    N_("print JSON, one object per source or Service"),
    N_("table of all Services"),
    N_("only Services that match"),
    N_("rows of the table (default: namespace; with --from: pod)"),
    N_("print CSV"),
    N_("print an HTML page"),
    N_(
        "Show why a pod has no network: the steps of Kubernetes, Kube-OVN and OVN from the pod to its interface, the first that is missing, and what its component last logged about the pod. If all are done, it shows the pod's problem as ko-tui pods does. Exit status 0: no problem; 1: a problem; 3: not everything could be read."
    ),
    N_("NAMESPACE/POD, or NAMESPACE/POD@NETWORK for another NIC"),
    N_(
        "Show who has an address: a pod (each NIC), node, Service, load balancer, gateway, router port, EIP, NAT rule or VIP. Of an address without an owner: whether it is free in a subnet, or by which route packets for it leave. A name finds objects of every kind. Exit status 0: found; 1: no owner; 3: not all objects could be read."
    ),
    N_("an IPv4, IPv6 or MAC address, or a name"),
    N_(
        "Show the network as a tree: VPCs with their subnets, gateways, EIPs and NAT rules, peerings, and the physical networks with their VLANs. Overlapping subnets and everything that is not ready are marked. Exit status 0: no problem; 1: something is marked as failed."
    ),
    N_("print JSON"),
    N_(
        "Check who can connect to what, and who cannot, against a file of tests. Every path is simulated: no packet is sent and no pod is created. Exit status 0: all paths are as expected; 1: some are not; 3: some are unknown."
    ),
    N_("the tests, in TOML (default network.toml)"),
    N_("write FILE from the current state"),
    N_("with --write: replace an existing file"),
    N_("list tests that pass, too"),
    N_("print JSON, one object per test"),
    N_("also write the results as JUnit XML"),
    N_(
        "Show which connections a change would break and which it would allow: that of a file, or of commands of ovn-nbctl behind --, as in ko-tui what-if -- nbctl acl-del ovn-default. The OVN databases are copied to this machine, the change is made in the copy, and a real ovn-northd computes its flows. The cluster is not changed. Exit status 0: no connection changes; 1: some do; 2: an object is refused. With --check it is that of the tests."
    ),
    N_(
        "manifests, as for kubectl apply: NetworkPolicy, AdminNetworkPolicy, SecurityGroup, Service, Pod, Subnet, Vpc, OvnEip, and Ovn or Iptables rules for FIP, SNAT and DNAT; - reads standard input"
    ),
    N_("delete the objects instead of applying them"),
    N_("list every endpoint by name"),
    N_("also run the tests of ko-tui check on the changed copy"),
    N_("run ovn-northd in a pod of Kube-OVN's own image, which is removed at the end; needs --allow-write"),
    N_(
        "Count the real packets of a connection wherever they pass, and name the place where they are lost. The arguments are those of trace. Exit status 0: packets arrive; 1: packets are lost or refused; 3: none was seen, or cluster error."
    ),
    N_("SOURCE DESTINATION [PROTOCOL] [PORT] [SETTING=VALUE ...]; for IPv6, family=6"),
    N_("watch for so long at most; without it for 60 s, or 10 s when no packet comes"),
    N_("send a few packets as the source; needs --allow-write"),
    N_(
        "Count dropped packets on every node, and name the rule and the object behind each drop. Without --once or --for the table is refreshed until Ctrl-C. Exit status 0: no drops; 1: drops; 3: a node could not be read. Routine drops, such as copies of multicast packets, do not count. With --packets each dropped packet is a line; that changes the configuration of OVN meanwhile. Packets that OVN does not sample, such as those with an expired TTL, are counted at the end."
    ),
    N_("read the counters once: totals without rates"),
    N_("drops within this time: 30s, 5m"),
    N_("seconds between two readings (default 5)"),
    N_("list routine drops too"),
    N_("list each dropped packet (OVN 22.12 or later, --allow-write)"),
    N_("with --packets: only from this node; repeatable"),
    N_(
        "Show which ACL and NetworkPolicy a sample comes from (decode), or list the samples of a node as they come (listen). OVN takes samples where Kube-OVN runs with --enable-acl-sampling."
    ),
    N_("for decode: 0x640abcde000000c8"),
    N_("for listen"),
    N_(
        "Explain traces, flows, lists and logs of OVN and Open vSwitch, the output of conntrack, iptables, nft and ip, or a single match or action. Reads a file or standard input, and works offline."
    ),
    N_("explain one match; with --check, - reads one per line"),
    N_("explain one action list; with --check, - reads one per line"),
    N_("validate the match or action, and show where it fails"),
    N_('test whether this packet matches; with --match - and --against -: JSON lines {"match", "microflow"}'),
    N_("table of the match or action: ls_in_acl_eval"),
    N_("OVN release, such as 24.03 (default: from the text)"),
    N_("also show tables without effect, and the purpose of each"),
    N_("second trace: show where the two diverge (exit 1)"),
    N_(
        "Show the health of the control plane: findings first, then databases, northd, components and nodes. Exit status as for monitoring plugins: 0 healthy, 1 warning, 2 critical, 3 unknown (not everything could be read)."
    ),
    N_("refresh every --interval seconds until Ctrl-C"),
    N_("seconds between refreshes (default 15)"),
    N_("do not query the nodes"),
    N_("Show the status of all members of an OVN database, remove a member, back up or restore."),
    N_(
        "status: every member of this database; dbstatus: both databases; kick SERVER: remove a member that is gone for good; backup [FILE]: as a standalone database, verified; restore [FILE]: nb only, step by step"
    ),
    N_("server ID for kick, a file (or directory) for backup, a file for restore"),
    N_("restore"),
    N_("resume an interrupted restore"),
    N_("undo an interrupted restore"),
    N_("show the progress of the last restore; works offline"),
    N_("time limit of each step"),
    N_("status: raw output of each server, the leader first"),
    N_("backup: replace an existing file"),
    N_("Run an OVN or OVS tool in the right pod. Options of ko-tui come before the name of the tool."),
    N_(
        "Capture the packets of a pod, VM, node or attachment NIC. Only headers are kept unless -s is given. Words after the endpoint are a pcap-filter(7). --also adds endpoints; packets are shown in order of time. Options after tcpdump have the meaning they have there: -nne -c5 -i net1 -w -; -n is not the namespace."
    ),
    N_("NS/POD, NS/POD@ATTACHMENT or node//NAME"),
    N_("such as: tcp port 80 and host 10.16.0.5"),
    N_("another endpoint; may be repeated"),
    N_("stop after this many packets per endpoint"),
    N_("stop after this time"),
    N_("bytes kept of each packet (default 262: the headers); 0 keeps all"),
    N_("interface, or any (default: that of the pod)"),
    N_("write a pcap file; - writes to a pipe"),
    N_("overwrite FILE"),
    N_("output"),
    N_("show MAC addresses"),
    N_("show packet bytes"),
    N_("none (-t), epoch (-tt), delta (-ttt: since the last), date (-tttt), since (-ttttt: the first)"),
    N_(
        "Check the health of Kube-OVN. The pingers of Kube-OVN send test packets, except with --no-probes or --read-only-strict. With --allow-write, and after you confirm, a NodePort Service (for a subnet: a server pod on each node) is created as a target, and removed afterwards."
    ),
    N_("a node, a subnet, or tcp-IP-PORT,udp-IP-PORT"),
    N_("send no packets"),
    N_("also list passed checks"),
    N_("Check the environment of every node: CNI files, kernel settings, checksums, DNS, agents, Geneve."),
    N_(
        "Check the performance settings of each node. The kernel modules of Kube-OVN 1.10 to 1.12 (install-fastpath and others) are offered only on those releases; commands that need Docker are printed, not run."
    ),
    N_("centos7, centos8; centos for remove"),
    N_("kernel-devel version"),
    N_(
        "Collect the logs and the state of every node into one archive, and list what could not be collected."
    ),
    N_("file or directory; default: kubectl-ko-log-TIME.tar.gz"),
    N_("replace an existing file"),
    N_("Restart the components of Kube-OVN in order. Stops at the first that does not become ready."),
    N_("time limit of each component"),
    N_(
        "Measure latency and throughput between two nodes. Creates pods and a Service, and removes them afterwards. The network between the nodes is busy meanwhile. --kill-leaders also deletes the leader pods. Nothing starts before you confirm the plan."
    ),
    N_("image with qperf, iperf3 and iperf (default: the one of kubectl ko)"),
    N_("the node that sends"),
    N_("the node that receives"),
    N_("some of pod,host,service,multicast,host-multicast, or none (default: all)"),
    N_("message sizes in bytes, such as 64,1k,4k"),
    N_("duration of each measurement"),
    N_("also delete the leader pods, and measure the recovery time"),
    N_(
        "List what interrupted runs of ko-tui have left in the cluster. With --allow-write it is removed, after you confirm. Exit status 1: leftovers remain; 3: not all nodes could be read."
    ),
    N_("also objects that ko-tui on another machine may be using"),
    N_(
        "Save the cluster's OVN databases, objects and Open vSwitch state to a file, or show what a file holds. Open it with ko-tui --snapshot FILE; Secrets are never read."
    ),
    N_("replace names and addresses consistently"),
    N_("overwrite an existing file"),
    N_(
        "Print the RBAC that ko-tui needs, and an admission policy that limits its users to read-only commands."
    ),
    N_("read-only access (the default)"),
    N_("read-only access, and packet captures"),
    N_("also restart, kick, restore, perf and diagnose with probes"),
    N_("list the commands that may run read-only"),
    N_("the group to bind (default: ko-tui:PROFILE)"),
    N_("Check what your user is allowed to do, and list which parts of ko-tui work."),
    N_("Show the configuration: every setting with what it does, its value, and the ids of all keys."),
    N_("print the configuration as TOML (the default)"),
    N_("print the path of the configuration file"),
    N_("print the default configuration"),
    N_("print every key with its id for [keys]"),
    N_("also print each stage and the commands that ran"),
    N_(
        "Show which Kubernetes objects to change so that a connection works, and which other connections that affects. Each repair is tried on a copy of the OVN databases, as by what-if. The cluster is not changed. Exit status 0: the connection works, or a repair was found; 1: none was found; 3: it is unknown whether it works."
    ),
    N_("SOURCE DESTINATION [PROTOCOL] [PORT], as for trace"),
    N_("print only the changed objects of this repair, as a file for kubectl apply -f"),
    N_("show what changed in the network, and when"),
    N_(
        "Show what changed in the network, newest first: a line for each Kubernetes object, with the command where it was changed by hand with ovn-nbctl. OVN's databases remember the last hours by themselves; no recording is needed. Exit status 0: no changes; 1: some."
    ),
    N_("only what concerns this pod, or objects whose kind, namespace or name contains this"),
    N_("also compare the traces before and after the last change"),
    N_("an earlier snapshot, for a longer history; may be repeated"),
    N_("only later changes: 2h, 14:00, or '2026-12-22 14:00'"),
    N_("also list each pod that was created or deleted, and each MAC address that was learned"),
    N_("read a log of more than 100 MB without a question"),
    N_("show since when a connection works or not, and by which change"),
    N_(
        "Show since when a connection works or not, by which change, and what the trace was before. OVN's databases remember the last hours by themselves; no recording is needed. Exit status 0: it works; 1: it does not; 3: unknown."
    ),
    N_("list pods with the state of their network, problems first"),
    N_(
        "List pods, VMs, attachment NICs and nodes with the state of their network and the reason, problems first. Exit status 0: no problem; 1: some have a problem; 3: the state of some is unknown."
    ),
    N_("only those that match, such as '^prod/'"),
    N_("what has a line: with workload, each Deployment, StatefulSet and so on"),
    N_("only those with a problem"),
    N_("answer assistants, by the Model Context Protocol; read-only"),
    N_(
        "Answer assistants over standard input and output, by the Model Context Protocol (MCP). Read-only: no tool changes the cluster. Needs the extra mcp: pip install 'ko-tui[mcp]'"
    ),
    N_("file to explain (default: standard input), or an archive of ko-tui log"),
    N_("use the OVN databases of an earlier time: 20m, 14:03:22, or the number of a change"),
    N_("also show which connections each change broke or allowed; takes seconds for each"),
    N_("usage: "),
    N_("usage:"),
)
