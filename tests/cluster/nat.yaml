# Rules for the cluster's NAT gateway. They belong to no namespace, so only THROWAWAY=1 creates them.
apiVersion: kubeovn.io/v1
kind: IptablesEIP
metadata: {name: $shared}
spec: {natGwDp: $gateway, externalSubnet: $external}
---
apiVersion: kubeovn.io/v1
kind: IptablesEIP
metadata: {name: $floating}
spec: {natGwDp: $gateway, externalSubnet: $external}
---
apiVersion: kubeovn.io/v1
kind: IptablesSnatRule
metadata: {name: $shared}
spec: {eip: $shared, internalCIDR: $client}
---
apiVersion: kubeovn.io/v1
kind: IptablesDnatRule
metadata: {name: $shared}
spec: {eip: $shared, protocol: tcp, externalPort: "80", internalIp: $server, internalPort: "8080"}
---
apiVersion: kubeovn.io/v1
kind: IptablesFIPRule
metadata: {name: $floating}
spec: {eip: $floating, internalIp: $server}
