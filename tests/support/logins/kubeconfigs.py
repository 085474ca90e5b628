"""Kubeconfigs for each field of the reference "kubeconfig (v1)": alone, combined with others, and with a wrong type."""

from collections.abc import Mapping
from pathlib import Path
from string import Template
from typing import NamedTuple

from tests.support.logins.servers import EXPIRED, VALID

API = "client.authentication.k8s.io"
SERVER = "server: 'https://127.0.0.1:$PORT'"
TRUSTED = f"{SERVER}, certificate-authority: ca"
CERTIFICATE = "client-certificate: crt, client-key: key"
# Records how it was run. Its first argument selects what it does.
PLUGIN = r"""#!/bin/sh
here=$(dirname "$0")
[ -t 0 ] && stdin=terminal
[ -t 2 ] && stderr=terminal
printf '[%s, "%s"]\n' "$(echo "$KUBERNETES_EXEC_INFO")" "$# $* $REGION in=$stdin err=$stderr" >"$here/run"
version=$(echo "$KUBERNETES_EXEC_INFO" | grep -o 'client.authentication.k8s.io/v[a-z0-9]*')
pem() { sed 's/$/\\n/' "$here/$1" | tr -d '\n'; }
code=from-plugin
case $1 in
    prompt) printf 'Code: ' >&2; read -r code ;;
    tty) printf 'Code: ' >/dev/tty; read -r code </dev/tty ;;
    url) echo 'Open https://login.example/device' >&2 ;;
    fail) exit 1 ;;
    empty) code= ;;
    beta) version=${version}beta1 ;;
    certificate) more=", \"clientCertificateData\": \"$(pem crt)\", \"clientKeyData\": \"$(pem key)\"" ;;
    half) more=", \"clientCertificateData\": \"$(pem crt)\"" ;;
    expiry) more=", \"expirationTimestamp\": \"$2\"" ;;
    yaml) printf 'kind: ExecCredential\napiVersion: %s\nstatus: {token: in-yaml}\n' "$version"; exit ;;
esac
printf '{"kind": "ExecCredential", "apiVersion": "%s", "status": {"token": "%s"%s}}' "$version" "$code" "$more"
"""


class Case(NamedTuple):
    """The fields of each entry in YAML's flow style. ``top`` has further lines, and ``more_users`` further entries."""

    user: str = "token: static"
    cluster: str = TRUSTED
    context: str = "cluster: c, user: u"
    top: str = "current-context: x"
    more_users: str = ""

    def write(self, folder: Path, values: Mapping[str, str]) -> Path:
        """Write the kubeconfig and its plugin, and return the path of the kubeconfig."""
        lines = (
            f"clusters: [{{name: c, cluster: {{{self.cluster}}}}}]",
            f"users: [{{name: u, user: {{{self.user}}}}}, {self.more_users}]",
            f"contexts: [{{name: x, context: {{{self.context}}}}}]",
            self.top,
        )
        (folder / "plugin").write_text(PLUGIN)
        (folder / "plugin").chmod(0o700)
        path = folder / "kubeconfig"
        path.write_text(Template("\n".join(lines)).substitute(values))
        return path


def plugin(
    fields: str = "", mode: str = "IfAvailable", version: str = "v1", command: str = "./plugin"
) -> str:
    return f"exec: {{command: {command}, apiVersion: {API}/{version}, interactiveMode: {mode}, {fields}}}"


def oidc(
    fields: str = f"id-token: {EXPIRED}, refresh-token: refresh-1, client-secret: 'a b/c'",
    path: str = "",
    authority: str = "idp-certificate-authority-data: $CA",
) -> str:
    issuer = f"idp-issuer-url: 'https://127.0.0.1:$PORT{path}'"
    return f"auth-provider: {{name: oidc, config: {{{issuer}, client-id: kube, {authority}, {fields}}}}}"


def _top(lines: str) -> Case:
    return Case(top=f"current-context: x\n{lines}")


ACCEPTED = {
    "kind and apiVersion": _top("kind: Config\napiVersion: v1"),
    "preferences and extensions": _top(
        "preferences: {colors: true}\nextensions: [{name: a, extension: {b: 1}}]"
    ),
    "unknown fields": Case("token: static, Token: other, owner: 5"),
    "nulls": Case(
        "token: static, exec: null, as-groups: ~", f"{TRUSTED}, proxy-url: null", more_users="null"
    ),
    "an entry without a name": Case(more_users="{user: {token: other}}"),
    "a conflict in another user": Case(more_users="{name: v, user: {token: a, username: b}}"),
    "namespace": Case(context="cluster: c, user: u, namespace: prod"),
    "server with a path": Case(
        cluster="server: 'https://127.0.0.1:$PORT/k8s/c-1/', certificate-authority: ca"
    ),
    "server with a password": Case(
        cluster="server: 'https://a:b%40c@127.0.0.1:$PORT', certificate-authority: ca"
    ),
    "server with http": Case("token: static, as: bob", "server: 'http://127.0.0.1:$PLAIN_PORT'"),
    "server with http and a plugin": Case(plugin(), "server: 'http://127.0.0.1:$PLAIN_PORT'"),
    "server without a scheme": Case(cluster="server: '127.0.0.1:$PLAIN_PORT', certificate-authority: ca"),
    "tls-server-name": Case(cluster=f"{TRUSTED}, tls-server-name: kubernetes"),
    "insecure": Case(cluster=f"{SERVER}, insecure-skip-tls-verify: true"),
    "insecure as y": Case(cluster=f"{SERVER}, insecure-skip-tls-verify: y"),
    "authority data with a line break": Case(cluster=f'{SERVER}, certificate-authority-data: "$CA\\n"'),
    "authority bundle with a comment": Case(cluster=f"{SERVER}, certificate-authority: bundle"),
    "the server's certificate as the authority": Case(cluster=f"{SERVER}, certificate-authority: server_crt"),
    "http proxy": Case(cluster=f"{TRUSTED}, proxy-url: 'http://127.0.0.1:$PROXY_PORT'"),
    "socks proxy that resolves the name": Case(
        cluster="server: 'https://localhost:$PORT', certificate-authority: ca,"
        " proxy-url: 'socks5://127.0.0.1:$SOCKS_PORT'"
    ),
    "disable-compression": Case(cluster=f"{TRUSTED}, disable-compression: true"),
    "certificate files": Case(CERTIFICATE),
    "certificate data and token": Case("client-certificate-data: $CRT, client-key-data: $KEY, token: static"),
    "key without a certificate": Case("client-key: missing, token: static"),
    "token like a date": Case("token: 2026-01-02"),
    "token with a space": Case("token: a b"),
    "tokenFile": Case("tokenFile: token"),
    "tokenFile and token": Case("tokenFile: token, token: static"),
    "missing tokenFile and token": Case("tokenFile: missing, token: static"),
    "password": Case("username: älice, password: 'p:w'"),
    "username alone": Case("username: alice"),
    "impersonation": Case(
        "token: static, as: bob, as-uid: '7', as-groups: [a, b], as-user-extra: {x.io/k: [v, w]}"
    ),
    "plugin with args and env": Case(
        plugin("args: [a, 'b c', null], env: [{name: REGION, value: eu}]", "Never")
    ),
    "plugin v1beta1 without a mode": Case(plugin(mode="null", version="v1beta1")),
    "plugin that prompts": Case(plugin("args: [prompt]", "Always")),
    "plugin that opens the terminal": Case(plugin("args: [tty]", "Never")),
    "plugin with a login URL": Case(plugin("args: [url]")),
    "plugin with a certificate": Case(plugin("args: [certificate]")),
    "plugin with an expiry": Case(plugin("args: [expiry, '2099-01-01T00:00:00.123456789+02:00']")),
    "plugin that prints YAML": Case(plugin("args: [yaml]")),
    "plugin with cluster info": Case(
        plugin("provideClusterInfo: true"), f"{TRUSTED}, disable-compression: true"
    ),
    "plugin with an extension": Case(
        plugin("provideClusterInfo: true"),
        f"{TRUSTED}, extensions: [{{name: {API}/exec, extension: {{a: null, b: 2026-01-02, c: 010, d: 1.5}}}}]",
    ),
    "plugin and token": Case(f"token: static, {plugin()}"),
    "plugin and certificate": Case(f"{CERTIFICATE}, {plugin()}"),
    "oidc with a valid token": Case(oidc(f"id-token: {VALID}")),
    "oidc with an expired token": Case(oidc(), more_users="{name: 'y', user: {token: '1e3', as: '010'}}"),
    "oidc without a token or secret": Case(oidc("refresh-token: refresh-1")),
    "oidc with the secret in the form": Case(oidc(path="/form-only")),
    "oidc without rotation": Case(oidc(path="/no-rotation/")),
    "oidc with a redirect": Case(oidc(path="/moved")),
    "oidc with an authority file": Case(oidc(authority="idp-certificate-authority: ../ca")),
    "oidc and token": Case(f"token: static, {oidc()}"),
}
REFUSED = {
    "another kind": _top("kind: Pod"),
    "another apiVersion": _top("apiVersion: v2"),
    "colors as a string": _top("preferences: {colors: 'true'}"),
    "unknown context": Case(top="current-context: other"),
    "two users with one name": Case(more_users="{name: u, user: {token: other}}"),
    "a wrong type in another user": Case(more_users="{name: v, user: {token: [a]}}"),
    "namespace as a number": Case(context="cluster: c, user: u, namespace: 7"),
    "wrong tls-server-name": Case(cluster=f"{TRUSTED}, tls-server-name: other"),
    "insecure as a string": Case(cluster=f"{SERVER}, insecure-skip-tls-verify: 'false'"),
    "insecure as a number": Case(cluster=f"{SERVER}, insecure-skip-tls-verify: 1"),
    "insecure and an authority": Case(cluster=f"{TRUSTED}, insecure-skip-tls-verify: true"),
    "no authority": Case(cluster=SERVER),
    "another authority": Case(cluster=f"{SERVER}, certificate-authority: other_ca"),
    "authority without a certificate": Case(cluster=f"{SERVER}, certificate-authority: token"),
    "authority twice": Case(cluster=f"{TRUSTED}, certificate-authority-data: $CA"),
    "authority data with a space": Case(cluster=f"{SERVER}, certificate-authority-data: ' $CA'"),
    "authority with a tilde": Case(cluster=f"{SERVER}, certificate-authority: ~/ca"),
    "proxy without a scheme": Case(cluster=f"{TRUSTED}, proxy-url: '127.0.0.1:$PROXY_PORT'"),
    "disable-compression as a string": Case(cluster=f"{TRUSTED}, disable-compression: 'no'"),
    "certificate without a key": Case("client-certificate: crt"),
    "certificate twice": Case(f"{CERTIFICATE}, client-certificate-data: $CRT"),
    "key twice": Case(f"{CERTIFICATE}, client-key-data: $KEY"),
    "key of another certificate": Case("client-certificate: crt, client-key: server_key"),
    "token as a number": Case("token: 1e3"),
    "token with a line break": Case('token: "static\\n"'),
    "missing tokenFile": Case("tokenFile: missing"),
    "token and password": Case("token: static, username: alice, password: pw"),
    "groups without a user": Case("token: static, as-groups: [a]"),
    "groups as a string": Case("token: static, as: bob, as-groups: a"),
    "plugin v1 without a mode": Case(plugin(mode="null")),
    "plugin with an unknown mode": Case(plugin(mode="Sometimes")),
    "plugin v1alpha1": Case(plugin(version="v1alpha1")),
    "plugin without a command": Case(plugin(command="''")),
    "plugin that is not installed": Case(plugin("installHint: See login.example", command="no-such-plugin")),
    "plugin with a number in args": Case(plugin("args: [5]")),
    "plugin with an unnamed variable": Case(plugin("env: [{value: a}]")),
    "plugin that fails": Case(plugin("args: [fail]")),
    "plugin without a token": Case(plugin("args: [empty]")),
    "plugin of another version": Case(plugin("args: [beta]")),
    "plugin without the key": Case(plugin("args: [half]")),
    "plugin with an invalid expiry": Case(plugin("args: [expiry, '2099-01-01']")),
    "plugin and oidc": Case(f"{plugin()}, {oidc()}"),
    "oidc without an issuer": Case(f"auth-provider: {{name: oidc, config: {{id-token: {VALID}}}}}"),
    "oidc without a refresh token": Case(oidc(f"id-token: {EXPIRED}")),
    "oidc with a spent refresh token": Case(oidc("refresh-token: spent")),
    "oidc with a damaged token": Case(oidc("id-token: damaged, refresh-token: refresh-1")),
    "oidc with another authority": Case(oidc(authority="idp-certificate-authority-data: $OTHER_CA")),
    "the provider gcp": Case(
        "auth-provider: {name: gcp, config: {access-token: a, expiry: '2099-01-01T00:00:00Z'}}"
    ),
}

# The cases in which the package kubernetes differs from kubectl: refused, accepted, or read differently.
REFUSED_BY_KO_TUI = (
    "nulls",
    "an entry without a name",
    "insecure as y",
    "key without a certificate",
    "token like a date",
    "username alone",
    "plugin that prints YAML",
)
# Each of the following has a kubeconfig for which kubectl does the same, or nearly so.
ACCEPTED_BY_KO_TUI = {
    "another kind": Case(),
    "another apiVersion": Case(),
    "colors as a string": Case(),
    "two users with one name": Case(),
    "a wrong type in another user": Case(),
    "authority twice": Case(),
    "authority data with a space": Case(),
    "token with a line break": Case(),
    "token and password": Case(),
    "proxy without a scheme": ACCEPTED["http proxy"],
    "certificate twice": Case(CERTIFICATE),
    "key twice": Case(CERTIFICATE),
    "token as a number": Case("token: '1e3'"),
    "plugin v1 without a mode": Case(plugin()),
    "plugin with an unknown mode": Case(plugin()),
    "plugin v1alpha1": Case(plugin()),
    "plugin and oidc": Case(plugin()),
    "oidc without an issuer": ACCEPTED["oidc with a valid token"],
}
READ_DIFFERENTLY = {
    "server with a password": Case(),
    "plugin with args and env": Case(plugin("args: [a, 'b c'], env: [{name: REGION, value: eu}]", "Never")),
    **{name: ACCEPTED[name] for name in ("password", "plugin with cluster info", "plugin with an extension")},
}
