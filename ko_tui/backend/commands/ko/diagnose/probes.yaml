# What ko-tui diagnose creates for its probes: a NodePort Service in front of Kube-OVN's pingers, and for a subnet a server
# on each node, whose pods listen on a TCP and a UDP port.
apiVersion: v1
kind: Service
metadata: {name: $service}
spec:
  type: NodePort
  selector: {app: kube-ovn-pinger}
  ports:
  - {name: pinger, protocol: TCP, port: 60001, targetPort: 8080}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: $server}
spec:
  selector: {matchLabels: $labels}
  template:
    metadata:
      labels: $labels
      annotations: {ovn.kubernetes.io/logical_switch: $subnet}
    spec:
      serviceAccountName: $account
      # The pinger exits unless it can read its own pod and create its log file.
      automountServiceAccountToken: true
      volumes: [{name: log, emptyDir: {}}]
      terminationGracePeriodSeconds: 1
      securityContext: {seccompProfile: {type: RuntimeDefault}}
      containers:
      - name: server
        image: $image
        imagePullPolicy: IfNotPresent
        command: [/kube-ovn/kube-ovn-pinger]
        args: $args
        volumeMounts: [{name: log, mountPath: /var/log/kube-ovn}]
        env:
        - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
        - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        - {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        readinessProbe: {tcpSocket: {port: $tcp}, periodSeconds: 1}
