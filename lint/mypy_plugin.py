"""Make mypy refuse code that reads the key or the facts of a fault or a finding, above ``backend/model``.

Code that only prints or stores them has the comment ``type: ignore[for-output]``.
"""

from collections.abc import Callable

from mypy.errorcodes import ErrorCode
from mypy.nodes import CallExpr, MemberExpr, NameExpr, SuperExpr
from mypy.plugin import AttributeContext, MethodContext, Plugin
from mypy.types import CallableType, Instance, Type, TypeType, get_proper_type

FOR_OUTPUT = ErrorCode("for-output", "Keys and facts are only for output", "General")
_BASES = (
    "ko_tui.backend.model.fault.Fault",
    "ko_tui.backend.model.finding.Finding",
    "ko_tui.backend.paths.connection.summary.ConnectionSummary",
)
_EXEMPT = ("ko_tui/backend/model/", "ko_tui/backend/commands/follow/", "ko_tui/render/follow.py")


class FaultsStayTyped(Plugin):
    """Checks each use of an attribute with one of these names."""

    def get_attribute_hook(self, fullname: str) -> Callable[[AttributeContext], Type] | None:
        return _check_attribute if fullname.endswith((".key", ".facts")) else None

    get_class_attribute_hook = get_attribute_hook

    def get_method_hook(self, fullname: str) -> Callable[[MethodContext], Type] | None:
        return _check_call if fullname.endswith(".facts") else None


def _check_attribute(read: AttributeContext) -> Type:
    _check(read, read.context)
    return read.default_attr_type


def _check_call(call: MethodContext) -> Type:
    _check(call, call.context.callee if isinstance(call.context, CallExpr) else call.context)
    return call.default_return_type


def _check(use: AttributeContext | MethodContext, expression: object) -> None:
    is_own = isinstance(expression, SuperExpr) or (
        isinstance(expression, MemberExpr)
        and isinstance(expression.expr, NameExpr)
        and expression.expr.name == "self"
    )
    if _is_fault(use.type) and not is_own and not any(part in use.api.path for part in _EXEMPT):
        message = "Keys and facts are only for output. Ask for the class, a trait or a field of the fault."
        use.api.fail(message, use.context, code=FOR_OUTPUT)


def _is_fault(owner: Type) -> bool:
    match get_proper_type(owner):
        case Instance(type=info):
            return any(map(info.has_base, _BASES))
        case TypeType(item=instance) | CallableType(ret_type=instance):
            return _is_fault(instance)
    return False


def plugin(_version: str) -> type[Plugin]:
    """Return the plugin, as mypy requires."""
    return FaultsStayTyped
