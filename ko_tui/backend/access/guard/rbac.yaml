# The objects that ko-tui rbac prints. Read-only access has no secrets, and no nodes/proxy, which permits exec as well.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: $name}
rules:
- {apiGroups: [''], resources: [pods, nodes, namespaces, services, events], verbs: [get, list, watch]}
- {apiGroups: [apps], resources: [deployments, daemonsets, statefulsets], verbs: [get, list, watch]}
- {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [get, list, watch]}
- {apiGroups: [networking.k8s.io], resources: [networkpolicies, servicecidrs], verbs: [get, list, watch]}
- apiGroups: [policy.networking.k8s.io]
  resources: [adminnetworkpolicies, baselineadminnetworkpolicies, clusternetworkpolicies]
  verbs: [get, list, watch]
- {apiGroups: [kubeovn.io], resources: $kinds, verbs: [get, list, watch]}
- {apiGroups: [k8s.cni.cncf.io], resources: [network-attachment-definitions], verbs: [get, list, watch]}
- {apiGroups: [kubevirt.io], resources: [virtualmachineinstances, virtualmachines], verbs: [get, list, watch]}
- {apiGroups: [apiextensions.k8s.io], resources: [customresourcedefinitions], verbs: [get, list]}
- {apiGroups: [rbac.authorization.k8s.io], resources: [clusterroles, clusterrolebindings], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: $name}
subjects:
- {kind: Group, name: $group, apiGroup: rbac.authorization.k8s.io}
roleRef: {kind: ClusterRole, name: $name, apiGroup: rbac.authorization.k8s.io}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: $name, namespace: $namespace}
rules:
# An exec over WebSocket is a GET, and since Kubernetes 1.35 also needs the create verb.
- {apiGroups: [''], resources: [pods/exec], verbs: [get, create]}
- {apiGroups: [''], resources: [pods/log], verbs: [get]}
- {apiGroups: [''], resources: [serviceaccounts], verbs: [get]}
- {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: $name, namespace: $namespace}
subjects:
- {kind: Group, name: $group, apiGroup: rbac.authorization.k8s.io}
roleRef: {kind: Role, name: $name, apiGroup: rbac.authorization.k8s.io}
---
# Rules of the operator's Role. reload deletes pods; restore creates them; diagnose creates Services and DaemonSets.
- {apiGroups: [''], resources: [pods, services], verbs: [create, delete]}
- {apiGroups: [apps], resources: [daemonsets], verbs: [create, delete]}
- {apiGroups: [apps], resources: [deployments, daemonsets, statefulsets], verbs: [patch]}
- {apiGroups: [apps], resources: [deployments/scale, statefulsets/scale], verbs: [get, patch, update]}
---
# Only for an ovn-central in a namespace of its own.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: $name, namespace: $central_namespace}
rules:
- {apiGroups: [''], resources: [pods/exec], verbs: [get, create]}
- {apiGroups: [''], resources: [pods/log], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: $name, namespace: $central_namespace}
subjects:
- {kind: Group, name: $group, apiGroup: rbac.authorization.k8s.io}
roleRef: {kind: Role, name: $name, apiGroup: rbac.authorization.k8s.io}
---
# Rules of the operator's Role there. reload deletes pods.
- {apiGroups: [''], resources: [pods], verbs: [delete]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: $name}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: ['']
      apiVersions: [v1]
      operations: [CONNECT]
      resources: [pods/exec, pods/attach, pods/portforward]
  matchConditions:
  - {name: members-of-the-group, expression: $is_member}
  variables:
  # Every command starts with "timeout -k 2 SECONDS". Too many words would exceed the cost limit, so they count as none.
  - {name: words, expression: 'has(object.command) && size(object.command) <= 2000 ? object.command : []'}
  - {name: line, expression: 'variables.words.join(''\x1f'')'}
  - {name: start, expression: 'size(variables.words) > 4 && variables.words[4] == ''nsenter'' ? 6 : 4'}
  - {name: program, expression: 'size(variables.words) > variables.start ? variables.words[variables.start] : '''''}
  validations:
  - expression: request.subResource == 'exec'
    message: 'ko-tui: only exec is allowed.'
    reason: Forbidden
  - expression: (!has(object.stdin) || !object.stdin) && (!has(object.tty) || !object.tty)
    message: 'ko-tui: read-only commands take no input and no terminal.'
    reason: Forbidden
  - expression: variables.words.all(w, !w.matches(r'[\x00-\x1f\x7f]'))
    message: 'ko-tui: an argument contains a control character.'
    reason: Forbidden
  - expression: $has_time_limit
    message: 'ko-tui: a command must start with timeout -k 2 SECONDS (1 to 9999), and must not be too long.'
    reason: Forbidden
  - expression: $is_small_batch
    message: 'ko-tui: a batch has too many commands.'
    reason: Forbidden
  - expression: $is_known
    message: $not_known
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: $name}
spec: {policyName: $name, validationActions: [Deny, Audit]}
