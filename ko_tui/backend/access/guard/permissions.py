"""The permissions of the current user, as the API server reports them."""

from concurrent.futures import ThreadPoolExecutor

from msgspec import Struct

from ko_tui.backend.access.source import (
    CRDS,
    DAEMONSETS,
    DEPLOYMENTS,
    NODES,
    PODS,
    SERVICES,
    SUBNETS,
    Resource,
    Source,
)
from ko_tui.errors import KoError


class Permission(Struct, frozen=True):
    """A permission and the ``feature`` that uses it. ``needed`` is False if only actions that write use it."""

    feature: str
    verb: str
    resource: Resource
    subresource: str = ""
    in_namespace: bool = False
    needed: bool = True
    for_central: bool = False  # also needed in the namespace of ovn-central, if it has its own

    def __str__(self) -> str:
        name = self.resource.plural + (f"/{self.subresource}" if self.subresource else "")
        return f"{self.verb} {name}" + (f".{self.resource.group}" if self.resource.group else "")


PERMISSIONS: tuple[Permission, ...] = (
    Permission("pods", "list", PODS),
    Permission("pods", "watch", PODS),
    Permission("nodes", "list", NODES),
    Permission("services", "list", SERVICES),
    Permission("subnets", "list", SUBNETS),
    Permission("kinds", "list", CRDS),
    Permission("workloads", "list", DAEMONSETS, in_namespace=True),
    Permission("commands in pods", "get", PODS, "exec", in_namespace=True, for_central=True),
    Permission("commands in pods", "create", PODS, "exec", in_namespace=True, for_central=True),
    Permission("logs", "get", PODS, "log", in_namespace=True, for_central=True),
    Permission("reload", "delete", PODS, in_namespace=True, needed=False, for_central=True),
    Permission("reload", "patch", DAEMONSETS, in_namespace=True, needed=False),
    Permission("diagnose", "create", SERVICES, in_namespace=True, needed=False),
    Permission("diagnose", "delete", SERVICES, in_namespace=True, needed=False),
    Permission("diagnose", "create", DAEMONSETS, in_namespace=True, needed=False),
    Permission("diagnose", "delete", DAEMONSETS, in_namespace=True, needed=False),
    Permission("restore", "create", PODS, in_namespace=True, needed=False),
    Permission("restore", "patch", DEPLOYMENTS, "scale", in_namespace=True, needed=False),
)


class PermissionCheck(Struct, frozen=True):
    """Whether a permission is granted. ``allowed`` is None if the check failed; ``problem`` is then the reason."""

    permission: Permission
    namespace: str  # "" for the whole cluster
    allowed: bool | None
    problem: str = ""


def check_permissions(source: Source, namespace: str, central_namespace: str = "") -> list[PermissionCheck]:
    """Check all of PERMISSIONS concurrently. ``namespace`` is that of Kube-OVN."""

    def check(permission: Permission, scope: str) -> PermissionCheck:
        try:
            allowed = source.may(
                permission.verb, permission.resource, namespace=scope, subresource=permission.subresource
            )
        except KoError as error:
            return PermissionCheck(permission, scope, None, f"{error.title}: {error.what}")
        return PermissionCheck(permission, scope, allowed)

    wanted = [(permission, namespace if permission.in_namespace else "") for permission in PERMISSIONS]
    if central_namespace not in ("", namespace):
        wanted += [(permission, central_namespace) for permission in PERMISSIONS if permission.for_central]
    with ThreadPoolExecutor(8, thread_name_prefix="preflight") as pool:
        return list(pool.map(check, *zip(*wanted, strict=True)))
