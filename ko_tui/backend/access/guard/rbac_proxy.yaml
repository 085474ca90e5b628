# Only for Kube-OVN outside of kube-system. Its image has no nft, so the pod of kube-proxy lists the tables of a node.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: $name}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - {apiGroups: [''], apiVersions: [v1], operations: [CONNECT], resources: [pods/exec]}
  matchConditions:
  - {name: members-of-the-group, expression: $is_member}
  - {name: namespace-of-kube-proxy, expression: $is_in_namespace}
  variables:
  - {name: line, expression: 'has(object.command) ? object.command.join(''\x1f'') : '''''}
  validations:
  - expression: request.name.matches('^kube-proxy-')
    message: 'ko-tui: in this namespace, commands run only in kube-proxy.'
    reason: Forbidden
  - expression: has(object.command) && size(object.command) == 10 && (!has(object.stdin) || !object.stdin) && (!has(object.tty) || !object.tty)
    message: 'ko-tui: only nft -j list table runs in kube-proxy.'
    reason: Forbidden
  - expression: $is_listing
    message: 'ko-tui: only nft -j list table runs in kube-proxy.'
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: $name}
spec: {policyName: $name, validationActions: [Deny, Audit]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: $name, namespace: $namespace}
rules:
- {apiGroups: [''], resources: [pods/exec], verbs: [get, create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: $name, namespace: $namespace}
subjects:
- {kind: Group, name: $group, apiGroup: rbac.authorization.k8s.io}
roleRef: {kind: Role, name: $name, apiGroup: rbac.authorization.k8s.io}
