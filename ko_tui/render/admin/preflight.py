"""Render ``ko-tui preflight``."""

from collections.abc import Sequence

from ko_tui.render.lines import text_lines
from ko_tui.render.page import Block, Page, text_block
from ko_tui.texts.i18n import tr
lazy from ko_tui.backend.commands.admin.preflight import PermissionRow, Preflight, PreflightResult
lazy from ko_tui.backend.model.enforcement import Enforcement

_ALLOWED = {True: "yes", False: "no ", None: "?  "}


def render_preflight(result: PreflightResult, query: Preflight, page: Page) -> list[Block]:
    heading = tr(
        "{user} on {label} ({server}), Kube-OVN in {namespace}",
        user=result.user,
        label=result.context,
        server=result.server,
        namespace=result.namespace,
    )
    footer = tr("Every command is logged in {value}", value=result.audit_log)
    problems = [text for finding in result.findings for text in (finding.title, finding.next_step) if text]
    if not result.permissions:
        return [*text_lines(*problems)]
    verdict = [tr("All permissions for reading are granted."), *problems] if result.ok else problems
    reasons = dict.fromkeys(row.problem for row in result.permissions if row.problem)
    rows = _permission_lines(result.permissions)
    policy = [_policy_text(result.admission_policy)]
    if result.ok and any(test.enforced is False for test in result.admission_policy):
        policy.append(
            tr("That is expected for an administrator. To test a group, add --as test --as-group GROUP.")
        )
    return [*text_lines(*verdict, *reasons, *policy), text_block([heading, *rows, footer])]


def _policy_text(tests: Sequence[Enforcement]) -> str:
    if all(test.enforced for test in tests):
        return tr("Admission policy: enforced. A command outside the allowlist was refused.")
    if ran_in := [test.component for test in tests if test.enforced is False]:
        return tr("Admission policy: not enforced for this user in {components}.", components=ran_in)
    problem = next(test.problem for test in tests if test.enforced is None)
    return tr("Admission policy: not checked. {problem}", problem=problem)


def _permission_lines(rows: Sequence[PermissionRow]) -> list[str]:
    """Return a line for each permission. Those for writing share one if they agree, so that all fit in 24 rows."""
    writing = {row.allowed for row in rows if not row.needed}
    if len(writing) != 1:
        return list(map(_permission_text, rows))
    reading = (_permission_text(row) for row in rows if row.needed)
    return [*reading, f"  {_ALLOWED[writing.pop()]}  {tr('actions that write, such as reload and restore')}"]


def _permission_text(row: PermissionRow) -> str:
    scope = tr(" in {namespace}", namespace=row.namespace) if row.namespace else ""
    purpose = "" if row.needed else tr("  (for actions that write)")
    return f"  {_ALLOWED[row.allowed]}  {row.permission}{scope}{purpose}"
