# Permissions of ko-tui. Exec into a pod of Kube-OVN's DaemonSets amounts to root on its node.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ko-tui-operator
rules:
- apiGroups:
  - ''
  resources:
  - pods
  - nodes
  - namespaces
  - services
  - events
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - apps
  resources:
  - deployments
  - daemonsets
  - statefulsets
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - discovery.k8s.io
  resources:
  - endpointslices
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - networking.k8s.io
  resources:
  - networkpolicies
  - servicecidrs
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - policy.networking.k8s.io
  resources:
  - adminnetworkpolicies
  - baselineadminnetworkpolicies
  - clusternetworkpolicies
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - kubeovn.io
  resources:
  - vpcs
  - subnets
  - ips
  - vips
  - ippools
  - vlans
  - provider-networks
  - security-groups
  - vpc-nat-gateways
  - vpc-dnses
  - switch-lb-rules
  - router-lb-rules
  - iptables-eips
  - iptables-fip-rules
  - iptables-snat-rules
  - iptables-dnat-rules
  - ovn-eips
  - ovn-fips
  - ovn-snat-rules
  - ovn-dnat-rules
  - qos-policies
  - vpc-egress-gateways
  - bgp-confs
  - evpn-confs
  - dnsnameresolvers
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - k8s.cni.cncf.io
  resources:
  - network-attachment-definitions
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - kubevirt.io
  resources:
  - virtualmachineinstances
  - virtualmachines
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - apiextensions.k8s.io
  resources:
  - customresourcedefinitions
  verbs:
  - get
  - list
- apiGroups:
  - rbac.authorization.k8s.io
  resources:
  - clusterroles
  - clusterrolebindings
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: ko-tui-operator
subjects:
- kind: Group
  name: ko-tui:operator
  apiGroup: rbac.authorization.k8s.io
roleRef:
  kind: ClusterRole
  name: ko-tui-operator
  apiGroup: rbac.authorization.k8s.io
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ko-tui-operator
  namespace: kube-system
rules:
- apiGroups:
  - ''
  resources:
  - pods/exec
  verbs:
  - get
  - create
- apiGroups:
  - ''
  resources:
  - pods/log
  verbs:
  - get
- apiGroups:
  - ''
  resources:
  - serviceaccounts
  verbs:
  - get
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - ''
  resources:
  - pods
  - services
  verbs:
  - create
  - delete
- apiGroups:
  - apps
  resources:
  - daemonsets
  verbs:
  - create
  - delete
- apiGroups:
  - apps
  resources:
  - deployments
  - daemonsets
  - statefulsets
  verbs:
  - patch
- apiGroups:
  - apps
  resources:
  - deployments/scale
  - statefulsets/scale
  verbs:
  - get
  - patch
  - update
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ko-tui-operator
  namespace: kube-system
subjects:
- kind: Group
  name: ko-tui:operator
  apiGroup: rbac.authorization.k8s.io
roleRef:
  kind: Role
  name: ko-tui-operator
  apiGroup: rbac.authorization.k8s.io
