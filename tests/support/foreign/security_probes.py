"""Servers that take the settings of etcd, ZooKeeper or Consul, as the original or as Witan, and what a client can try.

A probe is a method that returns whether the server has allowed the attempt.
"@NAME" in a setting is a file of the authority.
"""

import contextlib
import http.client
import socket
import ssl

import grpc

import harness
import zk_client as zk
import zookeeper_server
from clients import consul_agents, etcd_command
from clients.certificates import Authority, openssl
from consul_server import call
from scenes import access
from waiting import eventually

WAIT_S = 30
# By the name of the file: the common name and the alternative names of a certificate for servers and clients.
SERVERS = {"elsewhere": ("n1", "IP:127.0.0.9"), "by-name": ("n1", "DNS:localhost"),
           "alias": ("other", "DNS:n1,IP:127.0.0.1")}
REGISTRY_REQUEST = b"\xffwitan-registry/1\r\n\r\nGET /v1/agent/version HTTP/1.1\r\nHost: localhost\r\n\r\n"


def make_authority(directory):
    authority = Authority(directory, members=("n1", "gone"), clients=("root", "revoked"))
    authority.run("revoke", "revoked", "gone")
    authority.pkcs12("n1", "secret")
    (directory / "password").write_text("secret\n")
    (directory / "blank-lines").write_bytes(b"secret\r\n\r\n\r\n")
    for name, (common_name, alternatives) in SERVERS.items():
        openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-CA", authority.ca,
                "-CAkey", authority.key("ca"), "-subj", f"/CN={common_name}", "-addext", "basicConstraints=CA:FALSE",
                "-addext", f"subjectAltName={alternatives}", "-keyout", authority.key(name),
                "-out", authority.cert(name))
    return authority


class Probed:
    """The parts that the three kinds share. `request` gets an answer at `secure_port`."""

    request = b"GET /version HTTP/1.0\r\n\r\n"

    def configure(self, authority, settings, is_witan):
        self.authority, self.is_witan, self.secure_port = authority, is_witan, harness.Port()
        words = [word.replace("@", f"{authority.directory}/") for word in settings]
        self.words = [word for word in words if not word.startswith("WITAN_")]
        self.options.env |= dict(word.split("=") for word in words if word.startswith("WITAN_"))

    def dispose(self):
        super().dispose()
        self.secure_port.release()

    def context(self, name, suite=None):
        """With a suite, the context has only TLS 1.2."""
        context = self.authority.context(name)
        context.check_hostname = False
        if suite:
            context.maximum_version = ssl.TLSVersion.TLSv1_2
            context.set_ciphers(f"ECDHE-ECDSA-{suite}")
        return context

    @staticmethod
    def answers(port, context, request):
        """Without a request, the handshake decides."""
        with socket.create_connection(("127.0.0.1", port.number), WAIT_S) as plain:
            try:
                with context.wrap_socket(plain) as link:
                    link.sendall(request)
                    return not request or link.recv(1) != b""
            except (ssl.SSLError, ConnectionError):
                return False

    def client(self, name=None):
        return self.answers(self.secure_port, self.context(name), self.request)

    def tls12(self, suite="AES128-GCM-SHA256"):
        return self.answers(self.secure_port, self.context("root", suite), self.request)

    def member(self, name, suite=None):
        request = REGISTRY_REQUEST if self.is_witan else self.request
        return self.answers(self.peer_port, self.context(name, suite), request)

    def https(self, method, path, body=None):
        """Sends a request with the certificate of root. Returns the status and the body."""
        link = http.client.HTTPSConnection(self.secure_port.address, context=self.context("root"), timeout=WAIT_S)
        with contextlib.closing(link):
            link.request(method, path, body)
            response = link.getresponse()
            return response.status, response.read()


class Etcd(Probed, harness.EtcdServer):
    """Has a port with TLS beside the plain port, certificates between members, and the user root."""

    peer_scheme = "https://"

    def __init__(self, directory):
        super().__init__("n1", directory, harness.Options(heartbeat_ms=30, election_ms=300))
        self.options.env["WITAN_CONSUL_LISTEN"] = "127.0.0.1:0"  # the registry answers at the peer port

    def argv(self):
        peer_url = f"https://{self.peer_port.address}"
        return [etcd_command.witan_as_etcd() if self.is_witan else self.program, *super().argv()[1:], "--bcrypt-cost=4",
                f"--listen-client-urls=http://{self.endpoint},https://{self.secure_port.address}",
                f"--listen-peer-urls={peer_url}", f"--initial-advertise-peer-urls={peer_url}",
                *self.authority.server_flags(client_certificates=False), *self.authority.peer_flags("n1"), *self.words]

    def prepare(self):
        self.ready_line = harness.WitanServer.ready_line if self.is_witan else self.ready_line
        access.Callers(self.wait_ready()).close()

    def root_by_grpc(self):
        with grpc.secure_channel(self.secure_port.address, self.authority.grpc_credentials("root")) as channel:
            list_users = channel.unary_unary(access.METHODS["UserList"].path)
            outcome = access.outcome(lambda: list_users(b"", timeout=WAIT_S))
        assert outcome in ("OK", access.NO_USER)
        return outcome == "OK"

    def root_by_gateway(self):
        return self.https("POST", "/v3/auth/user/list", "{}")[0] == 200

    def root_by_console(self):
        return b"user root" in self.https("POST", "/ui/api/visitor", "{}")[1]

    def page(self, path):
        return call(self.endpoint, "GET", path).status != 404

    def origin(self, origin):
        headers = call(self.endpoint, "POST", "/v3/maintenance/status", "{}", {"Origin": origin}).headers
        return "Access-Control-Allow-Origin" in headers


class ZooKeeper(Probed, zookeeper_server.RealZooKeeper):
    """The only member of an ensemble, with a port with TLS beside the plain port."""

    request = zk.buffer(zk.Connection.connect_packet())

    def __init__(self, directory):
        super().__init__("n1", directory, zookeeper_server.Options(env={"WITAN_CONSUL_LISTEN": "127.0.0.1:0"}))

    def argv(self):
        files = self.authority.directory
        stores = [f"keyStore.location={files}/n1.p12", f"keyStore.passwordPath={files}/password",
                  f"trustStore.location={files}/ca.pem"]
        self.options.extra = [word for word in self.words if word.startswith("-D")]
        self.options.properties = (
            "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory", "secureClientPortAddress=127.0.0.1",
            f"secureClientPort={self.secure_port.number}", "standaloneEnabled=false", self.initial_cluster,
            *(prefix + line for prefix in ("ssl.", "ssl.quorum.") for line in stores),
            *(word for word in self.words if not word.startswith("-D")))
        *java, config = super().argv()
        (self.data_dir / "myid").write_text("1\n")
        if self.is_witan:
            return [harness.require_witan(), "zookeeper", config, *(word for word in java if word.startswith("-Dzoo"))]
        netty = ("codec", "resolver", "transport-native-unix-common")
        java[-2] += "".join(f":/usr/share/java/netty-{name}.jar" for name in netty)
        return [*java, config]

    def prepare(self):
        self.wait_ready()

    def member(self, name, suite="AES128-GCM-SHA256"):
        if self.is_witan:
            return super().member(name, suite)
        return self.answers(self.election_port, self.context(name, suite), b"")

    def anonymous(self):
        with zk.connect(self.endpoint) as session, contextlib.suppress(zk.Closed):
            return session.error(zk.get_data("/")) == 0
        return False

    def foreign_znode(self, login=None):
        with zk.connect(self.endpoint) as session, contextlib.suppress(zk.Closed):
            session.call(zk.create("/foreign", acls=(zk.Acl(zk.ALL, "ip", "127.0.0.9"),)))
            if login and session.error(zk.auth("digest", login.encode())) != 0:
                return False
            return session.error(zk.get_data("/foreign")) == 0
        return False

    def word(self, word):
        return "not in the whitelist" not in zk.four_letter_word(self.endpoint, word)

    def reconfig(self):
        with zk.connect(self.endpoint) as session:
            return session.error(zk.reconfig(members=self.initial_cluster)) == 0


class Consul(Probed, consul_agents.Agent):
    """A server with HTTPS beside HTTP. The settings are HCL. With ACLs, the token "first" has all rights."""

    request = b"GET /v1/status/leader HTTP/1.0\r\n\r\n"

    def __init__(self, directory, program):
        super().__init__(program, "n1", directory)

    def argv(self):
        self.settings = {"ca_file": self.authority.ca, "cert_file": self.authority.cert("n1"),
                         "key_file": self.authority.key("n1"), "acl": {"tokens": {"master": "first"}}}
        ports = f"ports {{ https = {self.secure_port.number} grpc = -1 }}"
        return [*super().argv(), "-dev", *(f"-hcl={text}" for text in (ports, *self.words))]

    def send(self, method, path, body=None, token="first"):
        return self.call(method, "/v1/" + path, body, {"X-Consul-Token": token})

    def prepare(self):
        def serves():
            assert self.running(), self.log_tail()
            with contextlib.suppress(OSError):
                has_leader = self.send("GET", "catalog/nodes").status == 200
                return has_leader and self.send("GET", "acl/tokens").status in (200, 401)
            return False

        eventually(serves, WAIT_S)

    def token_with(self, rules):
        """Returns the secret of a new token; None if the rules are refused."""
        name = f"p{len(self.send('GET', 'acl/policies').json)}"
        if self.send("PUT", "acl/policy", {"Name": name, "Rules": rules}).status != 200:
            return None
        return self.send("PUT", "acl/token", {"Policies": [{"Name": name}]}).json["SecretID"]

    def anonymous(self):
        return self.send("PUT", "kv/a", token="").status == 200

    def root_by_certificate(self):
        return self.https("PUT", "/v1/kv/a")[0] == 200

    def second_bootstrap(self):
        return self.send("PUT", "acl/bootstrap", token="").status == 200

    def list_with_read(self):
        return self.send("GET", "kv/?keys", token=self.token_with('key_prefix "" { policy = "read" }')).status != 403

    def script(self):
        return self.send("PUT", "agent/check/register", {"Name": "c", "Args": ["true"], "Interval": "1h"}).status == 200

    def page(self, path):
        return self.get(path).status == 200

    def leaf_of_three_days(self):
        answer = eventually(lambda: (got := self.send("GET", "connect/ca/configuration")).status == 200 and got)
        return answer.json["Config"]["LeafCertTTL"].startswith("72h")
