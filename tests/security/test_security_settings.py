"""No security setting and no policy grants more than in etcd, ZooKeeper or Consul. Each row runs on both programs."""

import contextlib
from typing import NamedTuple

import pytest

import harness
import zk_client as zk
from clients import consul_agents
from earlier import releases
from foreign import security_probes
from scenes import access
from waiting import eventually


class Row(NamedTuple):
    """The attempts are probes of security_probes.py with their arguments, separated by commas."""

    settings: tuple
    allowed: str = ""
    denied: str = ""
    only_original: str = ""  # attempts that only the original allows
    only_witan: str = ""  # intended differences, which docs/reference/tls.md describes
    refusal: str = ""  # Witan does not start, and prints this text


SUITE = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"
AES256, AES128 = "AES256-GCM-SHA384", "AES128-GCM-SHA256"
TRUST = "--trusted-ca-file=@ca.pem"
AS_ROOT = "root_by_grpc, root_by_gateway, root_by_console"
ETCD = {
    "defaults": Row((), "client, tls12, member n1, member by-name, page /v3/kv/range",
                    f"{AS_ROOT}, member elsewhere, member gone, page /debug/pprof/"),
    "trusted-ca-file": Row((TRUST,), "client root", f"client, {AS_ROOT}"),
    "client-cert-auth=false": Row((TRUST, "--client-cert-auth=false"), "client root", f"client, {AS_ROOT}"),
    "client-cert-auth": Row((TRUST, "--client-cert-auth"), "root_by_grpc", "client",
                            only_witan="root_by_gateway, root_by_console"),
    "client-crl-file": Row((TRUST, "--client-crl-file=@ca.crl"), "client root", "client revoked"),
    "cipher-suites": Row((f"--cipher-suites={SUITE},TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",),
                         f"tls12 {AES256}, member n1 {AES256}", f"tls12, member n1 {AES128}"),
    "peer-cert-allowed-cn": Row(("--peer-cert-allowed-cn=n1",), "member n1", "member alias"),
    "skip-client-san": Row(("--experimental-peer-skip-client-san-verification",), "member elsewhere"),
    "own certificate fails the rules": Row(
        ("--peer-cert-file=@elsewhere.pem", "--peer-key-file=@elsewhere.key", "--peer-cert-allowed-cn=127.0.0.9"),
        denied="member n1", only_witan="member elsewhere"),
    "cors": Row(("--cors=http://a.test:1",), denied="origin http://b.test:1", only_original="origin http://a.test:1"),
    "enable-grpc-gateway": Row(("--enable-grpc-gateway=false",), denied="page /v3/kv/range"),
    "client-cert-allowed-hostname": Row((TRUST, "--client-cert-allowed-hostname=localhost"),
                                        "client n1", "client root"),
    "peer-cert-allowed-hostname": Row(("--peer-cert-allowed-hostname=localhost",), "member n1", "member alias"),
}

SUPER = "foreign_znode super:secret"
ZOOKEEPER = {
    "defaults": Row(("sslQuorum=true", "4lw.commands.whitelist=ruok,srvr"),
                    f"anonymous, client root, tls12, {SUPER}, word ruok, member n1, member by-name",
                    "client, foreign_znode, foreign_znode super:wrong, word conf, reconfig, member elsewhere"),
    "looser settings": Row(("ssl.clientAuth=want", "skipACL=yes", "sslQuorum=true",
                            "ssl.quorum.hostnameVerification=false"),
                           "client, member elsewhere", only_original="foreign_znode"),
    "protocols": Row(("ssl.enabledProtocols=TLSv1.3", "ssl.ciphersuites=TLS_AES_128_GCM_SHA256", "sslQuorum=true",
                      "-Dzookeeper.ssl.quorum.protocol=TLSv1.3"), "client root", "tls12, member n1"),
    "ciphersuites": Row((f"ssl.ciphersuites={SUITE}", "sslQuorum=true", f"ssl.quorum.ciphersuites={SUITE}"),
                        f"tls12 {AES256}, member n1 {AES256}", "tls12, member n1"),
    "crl": Row(("ssl.crl=true",), denied="client revoked", refusal="WITAN_CLIENT_CRL_FILE"),
    "ocsp": Row(("sslQuorum=true", "ssl.quorum.ocsp=true"), denied="member gone", refusal="WITAN_PEER_CRL_FILE"),
    "crl with a file": Row(("ssl.crl=true", "WITAN_CLIENT_CRL_FILE=@ca.crl"), denied="client revoked",
                           only_witan="client root"),
    "passwordPath": Row(("ssl.keyStore.passwordPath=@blank-lines",), only_witan="client root"),
    "ssl.authProvider": Row(("ssl.authProvider=own", "authProvider.own=test.MissingProvider"),
                            denied="client root", refusal="ssl.authProvider is not supported"),
    "digest.enabled": Row(("-Dzookeeper.DigestAuthenticationProvider.enabled=false",), "anonymous", SUPER),
    "digestAlg": Row(("DigestAuthenticationProvider.digestAlg=SHA-256", "reconfigEnabled=true"), "anonymous",
                     f"{SUPER}, reconfig"),
    "sessionRequireClientSASLAuth": Row(
        ("sessionRequireClientSASLAuth=true",
         "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider"),
        denied="anonymous"),
    "a key store alone": Row(("ssl.trustStore.location=",), "anonymous", "client, client root"),
    "enforce.auth": Row(("enforce.auth.enabled=true", "enforce.auth.schemes=digest"), denied="anonymous"),
}

DENY = 'acl { enabled = true default_policy = "deny" }'
ROOT_USER = "WITAN_RESET_ROOT_PASSWORD_FILE=@blank-lines"
LEAF = "page /v1/agent/connect/ca/leaf/web"
CONSUL = {
    "defaults": Row((), f"anonymous, client, tls12, leaf_of_three_days, {LEAF}, page /ui/", "script"),
    "default_policy": Row((DENY,), "list_with_read", "anonymous, second_bootstrap"),
    "enable_key_list_policy": Row((DENY, "acl { enable_key_list_policy = true }"), denied="list_with_read"),
    "older keys": Row(('acl_datacenter = "dc1" acl_default_policy = "deny"',), denied="anonymous"),
    "older keys after newer keys": Row((DENY, 'acl { tokens { default = "anonymous" } }',
                                        'acl_default_policy = "allow" acl_token = "first"'), denied="anonymous"),
    "verify_incoming": Row((DENY, "verify_incoming_https = true", ROOT_USER), "client root",
                           "client, root_by_certificate"),
    "users by certificate": Row((DENY, "verify_incoming_https = true", ROOT_USER, "WITAN_CLIENT_CERT_AUTH=true"),
                                only_witan="root_by_certificate"),
    "verify_incoming_https": Row(("verify_incoming = true verify_incoming_https = false",), only_witan="client"),
    "tls_cipher_suites": Row((f'tls_cipher_suites = "{SUITE},TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"',),
                             f"tls12 {AES256}", "tls12"),
    "connect.enabled": Row(("connect { enabled = false }",), denied="page /v1/connect/ca/roots"),
    "leaf_cert_ttl": Row(('connect { ca_config { leaf_cert_ttl = "2h" } }',), denied="leaf_of_three_days"),
    "ui": Row(("ui = false",), denied="page /ui/"),
    "enable_local_script_checks": Row(("enable_local_script_checks = true",), denied="script"),
    "enable_script_checks": Row(("enable_script_checks = true",), only_original="script"),
    "block_endpoints": Row(('http_config { block_endpoints = ["/v1/kv"] }',), denied="anonymous",
                           refusal="is a security setting"),
    "allow_write_http_from": Row(('http_config { allow_write_http_from = ["127.0.0.9/32"] }',), denied="anonymous",
                                 refusal="is a security setting"),
}

# The originals do not change, and their starts are slow.
each_program = pytest.mark.parametrize(
    "is_witan", [pytest.param(True, id="witan"), pytest.param(False, id="original", marks=harness.VARIANT)])


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return security_probes.make_authority(tmp_path_factory.mktemp("certs"))


@pytest.fixture
def consul(request, is_witan, tmp_path):
    program = consul_agents.witan_as_consul() if is_witan else request.getfixturevalue("real_consul_program")
    return security_probes.Consul(tmp_path, program)


@contextlib.contextmanager
def started(server, authority, settings, is_witan):
    server.configure(authority, settings, is_witan)
    try:
        yield server.start()
    finally:
        server.dispose()


def succeeds(server, probe, *arguments):
    """An original gets a second attempt, because ZooKeeper 3.8 with Netty can leave a first request unanswered."""
    if not server.is_witan:
        with contextlib.suppress(TimeoutError):
            return getattr(server, probe)(*arguments)
    return getattr(server, probe)(*arguments)


def check(server, authority, row, is_witan):
    with started(server, authority, row.settings, is_witan):
        if is_witan and row.refusal:
            assert server.wait_exit() != 0 and row.refusal in server.output.text()
            return
        server.prepare()
        groups = ((row.allowed, True), (row.denied, False), (row.only_original, not is_witan),
                  (row.only_witan, is_witan))
        expected = {attempt: result for text, result in groups for attempt in text.split(", ") if attempt}
        assert {attempt: succeeds(server, *attempt.split()) for attempt in expected} == expected


@each_program
@pytest.mark.parametrize("name", ETCD)
def test_flags_of_etcd(name, is_witan, authority, tmp_path):
    check(security_probes.Etcd(tmp_path), authority, ETCD[name], is_witan)


@each_program
@pytest.mark.parametrize("name", ZOOKEEPER)
def test_settings_of_zookeeper(name, is_witan, authority, tmp_path):
    check(security_probes.ZooKeeper(tmp_path), authority, ZOOKEEPER[name], is_witan)


@each_program
@pytest.mark.parametrize("name", CONSUL)
def test_settings_of_consul(name, is_witan, authority, consul):
    check(consul, authority, CONSUL[name], is_witan)


@pytest.mark.parametrize(("flags", "is_user"), [((), True), (("--client-cert-auth=false",), False)])
def test_serve_takes_certificates_for_users_unless_that_is_switched_off(authority, tmp_path, flags, is_user):
    with access.secured(tmp_path, *authority.server_flags(), "--allow-plain-clients", *flags) as callers:
        server = callers.server
        curl = ("curl", "--fail", "--noproxy", "*", *authority.client_flags("root"))
        at_etcd = access.run(*curl, "-d", "{}", f"https://{server.endpoint}/v3/auth/user/list")
        at_consul = access.run(*curl, f"https://{server.consul_listen}/v1/acl/tokens")
        with zk.Connection(server.zookeeper_listen) as session:
            session.socket = authority.context("root").wrap_socket(session.socket, server_hostname="127.0.0.1")
            session.connect()
            errors = [at_etcd.returncode, at_consul.returncode, session.error(zk.create("/a"))]
        assert [error == 0 for error in errors] == [is_user] * 3


@pytest.mark.parametrize(("certificate", "line"), [("by-name", harness.WitanServer.ready_line),
                                                   ("elsewhere", "its certificate is not valid for 127.0.0.1")])
def test_etcd_connects_only_to_a_member_whose_certificate_fits_its_host(authority, tmp_path, certificate, line):
    first, second = (security_probes.Etcd(tmp_path / name) for name in "12")
    members = f"--initial-cluster=n1=https://{first.peer_port.address},n2=https://{second.peer_port.address}"
    own = ("--name=n2", f"--peer-cert-file=@{certificate}.pem", f"--peer-key-file=@{certificate}.key")
    with started(second, authority, (members, *own), True):
        assert second.output.wait_for("uses TLS", security_probes.WAIT_S)
        with started(first, authority, (members, "--peer-skip-client-san-verification", "--log-level=debug"), True):
            assert first.output.wait_for(line, security_probes.WAIT_S)


RIGHTS = {
    "acl:read": ("GET", "acl/policies", None),
    "acl:write": ("PUT", "acl/token", {}),
    "operator:read": ("GET", "operator/raft/configuration", None),
    "key:read": ("GET", "kv/a", None),
    "key:write": ("PUT", "kv/a", None),
    "intentions:read": ("GET", "connect/intentions/match?by=destination&name=a", None),
}
# None: the policy is refused.
POLICIES = {
    'acl = "write"\nacl = "read"': "acl:read",
    'acl = "write" # a\r\nACL = "read"\r\n': "acl:read",
    'acl = "write"\racl = ""\r': "",
    'acl = "all" acl = "read"': "acl:read",
    'acl = "WRITE"': "",
    'acl = " write"': None,
    '{"acl": "write", "acl": "read"}': "acl:read",
    '{"acl": "write", "acl": null}': "",
    'operator = "deny" operator = "read"': "operator:read",
    'operator = "write" operator = "deny"': "",
    'key "a" { policy = "Read" }': "key:read",
    'Key_Prefix "" { POLICY = "WRITE" }': "key:read key:write",
    'key "a" { policy = "write" policy = "read" }': "key:read",
    'key "a" { policy = "write" } key "a" { policy = "read" }': "key:read key:write",
    'key "a" { policy = "deny" } key "a" { policy = "write" }': "",
    'key "a" { policy = "Write" } key "a" { policy = "read" }': "key:read",
    'key "a" { policy = "Read" } key "a" { policy = "Write" }': "key:read",
    'key "a" { policy = "Deny" } key_prefix "" { policy = "write" }': "",
    'key "a" { po_licy = "write" }': None,
    'key "a" { policy = "" }': None,
    'service "a" { policy = "read" intentions = "" }': "intentions:read",
    'service "a" { policy = "Read" }': "",
    'service "a" { policy = "read" intentions = "write" intentions = "deny" }': "",
    'service "a" { policy = "deny" } service "a" { policy = "read" intentions = "write" }': "intentions:read",
    'service "a" { policy = "write" } service "a" { policy = "read" intentions = "deny" }': "",
}


@each_program
def test_policies_mean_what_they_mean_in_consul(is_witan, authority, consul):
    def rights_of(rules):
        token = consul.token_with(rules)
        return token and " ".join(name for name, call in RIGHTS.items() if consul.send(*call, token).status == 200)

    with started(consul, authority, (DENY,), is_witan):
        consul.prepare()
        assert consul.send("PUT", "kv/a").status == 200
        assert {rules: rights_of(rules) for rules in POLICIES} == POLICIES


@pytest.mark.long
def test_upgrade_corrects_a_stored_policy(tmp_path):
    """The recorded policy has `acl = "write"` and then `acl = "read"`, and its token could create tokens."""
    with releases.members(1, tmp_path, "--bcrypt-cost=4") as (member,):
        releases.unpack("d5b3b0e-policy", member.directory)
        member.run(None).wait_ready()
        with access.Caller(member, token=(member.directory / "token").read_text()) as holder:
            eventually(lambda: holder.consul("PUT", "acl/token", {}).status == 403)
            assert holder.consul("GET", "acl/policies").status == 200
