"""kubectl's policy for credential plugins, from the file ``kuberc``.

Sources: kubectl pkg/kuberc, and client-go plugin/pkg/client/auth/exec. One difference: kubectl only warns about a
default file that it cannot read, and then runs any plugin. ko-tui runs none.
"""

import os
import shutil
from pathlib import Path
from typing import Literal

from msgspec import Struct, ValidationError

from ko_tui.backend.access.kube.kubeconfig_fields import KubeconfigError
from ko_tui.errors import reason_of
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.decoders import convert_without_nulls
from ko_tui.util.input_text import read_settings
from ko_tui.util.yaml_reader import YAMLError, read_yaml

_VERSIONS = [f"kubectl.config.k8s.io/{version}" for version in ("v1", "v1beta1", "v1alpha1")]


class PluginPolicyError(KubeconfigError):
    """The policy forbids a plugin, or cannot be read."""

    title = N_("The credential plugin is not allowed")


class _Allowed(Struct, frozen=True):
    command: str = ""
    name: str = ""  # its earlier name

    def __post_init__(self) -> None:
        names = {self.command, self.name} - {""}
        if len(names) != 1 or os.path.normpath(self.program) != self.program:
            raise ValueError(tr("an entry needs one command, as a name or a normalized path"))

    @property
    def program(self) -> str:
        return self.command or self.name


class _Preference(Struct, frozen=True, rename="camel"):
    credential_plugin_policy: Literal["", "AllowAll", "DenyAll", "Allowlist"] = ""
    credential_plugin_allowlist: list[_Allowed] | None = None

    def __post_init__(self) -> None:
        listed = self.credential_plugin_allowlist
        if not listed if self.credential_plugin_policy == "Allowlist" else listed is not None:
            raise ValueError(tr("the policy Allowlist and a credentialPluginAllowlist need each other"))

    def allows(self, command: str) -> bool:
        """Compare as written, and as found in PATH. Links are not followed."""
        if self.credential_plugin_policy != "Allowlist":
            return self.credential_plugin_policy != "DenyAll"
        listed = (entry.program for entry in self.credential_plugin_allowlist or ())
        return any(_spellings(program) & _spellings(command) for program in listed)


def require_allowed(command: str, kuberc: str) -> None:
    """Raise PluginPolicyError unless a plugin may run. ``kuberc`` is the value of ``--kuberc``."""
    variable = os.environ.get("KUBERC", "")
    if variable == "off" and kuberc:
        raise PluginPolicyError(tr("--kuberc cannot be used with KUBERC=off."))
    if variable == "off" or os.environ.get("KUBECTL_KUBERC", "").lower() == "false":
        return
    path = Path(kuberc or variable or os.path.expanduser("~/.kube/kuberc"))  # noqa: PTH111  # works without a home
    if not _read(path, is_optional=not (kuberc or variable)).allows(command):
        raise PluginPolicyError(
            tr("credentialPluginPolicy in {path} forbids {command}.", path=path, command=command),
            tr("If you trust it, use the policy Allowlist, and add it to credentialPluginAllowlist."),
        )


def _spellings(command: str) -> set[str]:
    return {os.path.normpath(command), shutil.which(command) or ""} - {""}


def _read(path: Path, *, is_optional: bool) -> _Preference:
    """Return the first Preference of a file. A file without documents has no policy."""
    try:
        documents = list(filter(None, read_yaml(read_settings(path), path)))
        for document in documents:
            is_preference = isinstance(document, dict) and document.get("kind") == "Preference"
            if is_preference and document.get("apiVersion") in _VERSIONS:
                return convert_without_nulls(document, _Preference)
        if not documents:
            return _Preference()
        reason: str = tr("it has no Preference of a known version")
    except (OSError, UnicodeError) as error:
        if is_optional and isinstance(error, FileNotFoundError | NotADirectoryError):
            return _Preference()
        reason = reason_of(error)
    except ValidationError as error:
        reason = str(error).replace("`", "")
    except YAMLError:
        reason = tr("it is not valid YAML")
    raise PluginPolicyError(
        tr("The policy in {path} cannot be read: {reason}.", path=path, reason=reason),
        tr("Correct the file, or select another one with --kuberc."),
    )
