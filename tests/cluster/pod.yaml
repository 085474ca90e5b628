apiVersion: v1
kind: Pod
metadata:
  name: $name
  labels: {pod: $name, role: $role}
  annotations: $annotations
spec:
  nodeName: $node
  hostNetwork: $host_network
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 1
  securityContext: {runAsUser: 65534, seccompProfile: {type: RuntimeDefault}}
  containers:
  - name: peer
    image: $image
    imagePullPolicy: IfNotPresent
    command: $command
    ports: $ports
    env: [{name: POD_IPS, valueFrom: {fieldRef: {fieldPath: status.podIPs}}}]
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
