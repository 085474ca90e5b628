"""The options that replace fields of a kubeconfig, as in kubectl. This module imports little."""

from msgspec import Struct
from msgspec.structs import asdict


class Overrides(Struct, frozen=True):
    """Each field is named like its option. They apply to one context, so that a token reaches no other cluster."""

    cluster: str = ""
    user: str = ""
    server: str = ""
    tls_server_name: str = ""
    certificate_authority: str = ""
    insecure_skip_tls_verify: bool = False
    proxy_url: str = ""
    disable_compression: bool = False
    client_certificate: str = ""
    client_key: str = ""
    token: str = ""

    def words(self) -> list[str]:
        """Return the options that are set, for a command line. A secret is its placeholder."""
        words = []
        for name, value in asdict(self).items():
            if value:
                words += ["--" + name.replace("_", "-"), *(() if value is True else (str(value),))]
        return words
