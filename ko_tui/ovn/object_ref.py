"""References to the rows of OVN and the objects of Kubernetes that a flow or a finding comes from."""

from msgspec import Struct


class ObjectRef(Struct):
    """A northbound row or a Kubernetes object. The ``owner`` of a row is the object that Kube-OVN made it from."""

    kind: str  # ACL, Load_Balancer, NetworkPolicy, Service, Pod, ...
    name: str
    uuid: str = ""
    namespace: str = ""
    detail: str = ""
    owner: ObjectRef | None = None

    @property
    def key(self) -> tuple[str, str]:
        """Its kind and its path."""
        return self.kind, self.path

    @property
    def path(self) -> str:
        """``namespace/name``, or only the name if the object has no namespace."""
        return f"{self.namespace}/{self.name}" if self.namespace else self.name


class ManualRule(ObjectRef):
    """An ACL or a router policy without external IDs, which Kube-OVN did not write. Its ``owner`` only contains it."""
