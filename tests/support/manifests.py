"""Parts of manifests for ``what-if``."""

from __future__ import annotations

ANP = "{{kind: AdminNetworkPolicy, metadata: {{name: a}}, spec: {{subject: {{namespaces: {{}}}}, {}}}}}"
SUBNET = "{{kind: Subnet, metadata: {{name: ovn-default}}, spec: {{{}}}}}"
