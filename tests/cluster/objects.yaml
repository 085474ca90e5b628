# The Services and policies of the pods in workloads.py. The Services "miswired" and "empty" are broken on purpose.
apiVersion: v1
kind: Service
metadata: {name: far}
spec:
  ipFamilyPolicy: PreferDualStack
  type: NodePort
  selector: {pod: far}
  ports:
  - {name: tcp, port: 80, targetPort: 8080}
  - {name: udp, port: 53, targetPort: 8053, protocol: UDP}
---
apiVersion: v1
kind: Service
metadata: {name: both}
spec:
  ipFamilyPolicy: PreferDualStack
  selector: {role: server}
  ports:
  - {port: 80, targetPort: 8080}
---
apiVersion: v1
kind: Service
metadata: {name: headless}
spec:
  ipFamilyPolicy: PreferDualStack
  clusterIP: None
  selector: {pod: far}
  ports:
  - {port: 8080}
---
apiVersion: v1
kind: Service
metadata: {name: local}
spec:
  ipFamilyPolicy: PreferDualStack
  type: NodePort
  externalTrafficPolicy: Local
  selector: {pod: far}
  ports:
  - {port: 80, targetPort: 8080}
---
apiVersion: v1
kind: Service
metadata: {name: guarded}
spec:
  ipFamilyPolicy: PreferDualStack
  type: NodePort
  selector: {pod: guarded}
  ports:
  - {port: 80, targetPort: 8080}
---
apiVersion: v1
kind: Service
metadata: {name: miswired}
spec:
  ipFamilyPolicy: PreferDualStack
  type: NodePort
  selector: {pod: far}
  ports:
  - {port: 80, targetPort: 8089}
---
apiVersion: v1
kind: Service
metadata: {name: empty}
spec:
  ipFamilyPolicy: PreferDualStack
  type: NodePort
  selector: {pod: absent}
  ports:
  - {port: 80, targetPort: 8080}
---
apiVersion: v1
kind: Service
metadata: {name: sticky}
spec:
  ipFamilyPolicy: PreferDualStack
  sessionAffinity: ClientIP
  selector: {role: server}
  ports:
  - {port: 80, targetPort: 8080}
---
apiVersion: v1
kind: Service
metadata: {name: internal}
spec:
  ipFamilyPolicy: PreferDualStack
  internalTrafficPolicy: Local
  selector: {pod: far}
  ports:
  - {port: 80, targetPort: 8080}
---
apiVersion: v1
kind: Service
metadata: {name: alias}
spec:
  type: ExternalName
  externalName: kubernetes.default.svc.cluster.local
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: guarded}
spec:
  podSelector: {matchLabels: {pod: guarded}}
  policyTypes: [Ingress]
  ingress:
  - from: [{podSelector: {matchLabels: {pod: near}}}]
    ports: [{port: 8080}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: confined}
spec:
  podSelector: {matchLabels: {pod: confined}}
  policyTypes: [Egress]
  egress:
  - to: [{podSelector: {matchLabels: {pod: far}}}]
    ports: [{port: 8080}]
