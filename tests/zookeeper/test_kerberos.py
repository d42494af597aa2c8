"""ZooKeeper's Java client and kazoo log in through Debian's KDC. `./dev accept moving` runs these tests."""

import base64
import os
import subprocess
import sys
import time

import pytest

import harness
import zk_client as zk
import zookeeper_server
from clients.commands import witan
from foreign import zoo_cfg
from waiting import eventually

pytestmark = [pytest.mark.accept, pytest.mark.moving]
REALM = "WITAN.TEST"
AUTH_FAILED = -115
SHORT_NAMES = ("kerberos.removeHostFromPrincipal=true", "kerberos.removeRealmFromPrincipal=true",
               "-Dzookeeper.security.auth_to_local=RULE:[2:$1-$2](app-.*)s/-/_/ DEFAULT")
KAZOO = """
import sys
from kazoo import client, security
session = client.KazooClient(sys.argv[1], sasl_options={"mechanism": "GSSAPI", "service": "zookeeper"})
session.start()
path = session.create("/k", acl=[security.make_acl("auth", "", all=True)], sequence=True)
print(session.get_acls(path)[0][0].id.id)
"""
TICKET = """
import kerberos
context = kerberos.authGSSClientInit("zookeeper@localhost")[1]
kerberos.authGSSClientStep(context, "")
print(kerberos.authGSSClientResponse(context))
"""


class Kdc(harness.Server):
    def argv(self):
        return ["/usr/sbin/krb5kdc", "-n"]

    def run(self, *words):
        return subprocess.check_output(words, env=self.environment(), cwd=self.directory, text=True, timeout=60)

    def create(self):
        folder, address = self.directory, self.endpoint
        (folder / "krb5.conf").write_text(
            f"[libdefaults]\ndefault_realm = {REALM}\nudp_preference_limit = 1\nrdns = false\nclockskew = 3\n"
            'dns_lookup_kdc = false\ndns_canonicalize_hostname = false\nqualify_shortname = ""\n'
            f"[realms]\n{REALM} = {{\nkdc = {address}\nkdc_listen = {address}\nkdc_tcp_listen = {address}\n"
            f"database_name = {folder}/db\nkey_stash_file = {folder}/stash\n}}\n[logging]\ndefault = STDERR\n")
        self.options.env = {"KRB5_CONFIG": f"{folder}/krb5.conf", "KRB5_KDC_PROFILE": f"{folder}/krb5.conf",
                            "KRB5CCNAME": f"{folder}/cache"}
        self.run("/usr/sbin/kdb5_util", "create", "-s", "-P", "example")
        sections = {"Server": "zookeeper/localhost", "Client": "app/one"}
        for section, principal in sections.items():
            self.admin("addprinc", "-randkey", principal)
            self.admin("ktadd", "-k", f"{section}.keytab", principal)
        (folder / "jaas").write_text("".join(
            f"{section} {{ com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true\n"
            f'keyTab="{folder}/{section}.keytab" principal="{name}@{REALM}"; }};\n'
            for section, name in sections.items()))
        self.properties = (f"-Djava.security.krb5.conf={folder}/krb5.conf",
                           f"-Djava.security.auth.login.config={folder}/jaas")
        return self

    def admin(self, *words):
        self.run("/usr/sbin/kadmin.local", *words)

    def log_in(self, *flags):
        return self.run("kinit", *flags, "-kt", "Client.keytab", "app/one") == ""

    def kazoo_id(self, server):
        return self.run(sys.executable, "-c", KAZOO, f"localhost:{server.client_port.number}").strip()

    def server(self, *settings, is_witan=True):
        return zoo_cfg.started(self.directory / "server", *self.properties, *settings, is_witan=is_witan)


@pytest.fixture
def kdc(tmp_path):
    server = Kdc("kdc", tmp_path).create()
    server.properties += ("-Dzookeeper.authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",)
    eventually(server.start().log_in, ignoring=subprocess.CalledProcessError)
    yield server
    server.dispose()


@pytest.mark.parametrize("is_witan", [True, False], ids=["witan", "original"])
@pytest.mark.parametrize(("settings", "name"), [((), f"app/one@{REALM}"), (SHORT_NAMES, "app_one")])
def test_java_and_kazoo_log_in(kdc, settings, name, is_witan):
    with kdc.server(*settings, "sessionRequireClientSASLAuth=true", is_witan=is_witan) as server:
        assert kdc.kazoo_id(server) == name
        java = (zookeeper_server.JAVA, *kdc.properties,
                "-cp", f"{zookeeper_server.JAR}:/usr/share/java/commons-cli.jar",
                "org.apache.zookeeper.ZooKeeperMain", "-server", f"localhost:{server.client_port.number}")
        assert f"'sasl,'{name}\n" in kdc.run(*java, "getAcl", "/k0000000000")


def test_bad_tickets_are_refused_and_a_new_keytab_needs_no_restart(kdc):
    def ticket():
        return base64.b64decode(kdc.run(sys.executable, "-c", TICKET))

    def error_of(token):
        with zk.connect(server.endpoint) as session:
            return session.error(zk.sasl(token))

    with kdc.server() as server:
        used = ticket()
        assert error_of(used) == 0
        server.stop()
        server.start().wait_ready()
        bad = (used, ticket()[:-8] + bytes(8), b"", os.urandom(500), bytes(100_000))
        assert [error_of(token) for token in bad] == [AUTH_FAILED] * len(bad)
        kdc.log_in("-l", "3s")
        old = ticket()
        time.sleep(7)  # its lifetime and the allowed skew
        assert error_of(old) == AUTH_FAILED

        kdc.admin("ktadd", "-k", "Server.keytab", "zookeeper/localhost")
        kdc.log_in()
        ticket()
        kdc.pause()
        assert kdc.kazoo_id(server) == f"app/one@{REALM}"
        kdc.resume()
        (kdc.directory / "Server.keytab").unlink()
        assert "cannot use the keytab" in witan("check", *server.argv()[1:], code=1)


@pytest.mark.parametrize("is_witan", [True, False], ids=["witan", "original"])
def test_other_key_version_works(kdc, is_witan):
    kdc.admin("modprinc", "-kvno", "7", "zookeeper/localhost")
    with kdc.server(is_witan=is_witan) as server:
        assert kdc.kazoo_id(server) == f"app/one@{REALM}"


def test_ticket_for_another_service_of_the_keytab_is_refused(kdc):
    kdc.admin("addprinc", "-randkey", "web/localhost")
    kdc.admin("ktadd", "-k", "Server.keytab", "web/localhost")
    with kdc.server() as server:
        with pytest.raises(subprocess.CalledProcessError):
            kdc.run(sys.executable, "-c", KAZOO.replace('"zookeeper"', '"web"'),
                    f"localhost:{server.client_port.number}")
        assert kdc.kazoo_id(server) == f"app/one@{REALM}"
