"""The API resources of roles, admission policies and their bindings."""

from ko_tui.backend.access.source import Resource

RBAC = {
    kind: Resource("rbac.authorization.k8s.io", "v1", kind.lower() + "s", "Cluster" not in kind)
    for kind in ("Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding")
}
_ADMISSION = ("admissionregistration.k8s.io", "v1")
WITH_POLICIES = RBAC | {
    "ValidatingAdmissionPolicy": Resource(*_ADMISSION, "validatingadmissionpolicies", False),
    "ValidatingAdmissionPolicyBinding": Resource(*_ADMISSION, "validatingadmissionpolicybindings", False),
}
