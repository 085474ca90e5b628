"""Render ``ko-tui acl-sample``."""

from ko_tui.ovn.explain.objects import owner_label
from ko_tui.render.page import Block, Page, Verbatim
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import visible
lazy from ko_tui.backend.commands.ko.acl_sample import AclSample, DecodedSample


def render_acl_sample(sample: DecodedSample, query: AclSample, page: Page) -> list[Block]:
    """Return the output of the command ``acl-sample`` for one sample."""
    acl = sample.acl_row
    rule = sample.rule
    fields = {
        "OBJECT": owner_label(sample.owner),
        "ACL": f"{acl.uuid[:8]}  {acl.detail}" if acl else "",
        "DROPPED BY": f"{rule.text}, {rule.where}" if rule else "",
        "APPLICATION": f"{sample.application_id or ''} {sample.application or ''}".strip(),
        "DATAPATH": sample.datapath,
        "METADATA": f"{sample.metadata} ({sample.metadata:#x})",
    }
    lines = [] if sample.ok else [tr("No ACL and no logical flow has this number.")]
    lines += [f"{name:<12} {visible(value)}" for name, value in fields.items() if value]
    return [Verbatim("\n".join(lines) + "\n")]
