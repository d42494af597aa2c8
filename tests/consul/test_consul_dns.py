"""The registry's DNS server, as dig, dnsmasq and haproxy see it."""

import contextlib
import http.server
import json
import re
import socket
import struct
import subprocess
import threading
import types

import pytest

import consul_server
import harness
from clients.dns_queries import dig
from waiting import eventually


def register(member, service, node, address, status="passing", **fields):
    check = {"CheckID": service, "Name": service, "ServiceID": service, "Status": status}
    instance = {"ID": service, "Service": service, "Port": 80, **fields}
    member.put("/v1/catalog/register", {"Node": node, "Address": address, "Service": instance, "Check": check})


class SecuredMember:
    """A member of the recommended cluster with the token of `witan grant --dns`. The operator writes."""

    dns_port, dns_listen = types.SimpleNamespace(number=8600), "127.0.0.1:8600"

    def __init__(self, cluster):
        self.operator, self.machine = cluster.operator, cluster.members[0]
        self.machine.restart("--dns-token " + cluster.grant("dns", "--dns").field("token"))

    def put(self, path, body):
        assert self.operator.consul("PUT", path, body).status == 200


@pytest.fixture(scope="module")
def filled_member(recommended):
    one = SecuredMember(recommended)
    register(one, "web", "a", "10.0.0.1", Tags=["V1.2", "blue"], Weights={"Passing": 7, "Warning": 2})
    register(one, "web", "b", "10.0.0.2", "warning", Address="10.0.1.2", Weights={"Passing": 7, "Warning": 2})
    register(one, "web", "c", "10.0.0.3", "critical", Tags=["red"])
    register(one, "six", "a", "10.0.0.1", Address="fd00::1")
    register(one, "twice", "a", "10.0.0.1")
    register(one, "twice", "b", "10.0.0.2", Address="10.0.0.1")
    register(one, "twice", "far", "db.example.com")
    register(one, "outside", "far", "db.example.com")
    register(one, "alias", "a", "10.0.0.1", Address="web.service.consul")
    register(one, "loop", "a", "10.0.0.1", Address="loop.service.consul")
    meta = {"rack": "7", "rfc1035-note": "plain"}
    one.put("/v1/catalog/register", {"Node": "x.y", "Address": "10.0.0.9", "NodeMeta": meta})
    return one


@pytest.fixture
def member(filled_member):
    """The test runs on the member's machine, because DNS listens only on loopback."""
    with filled_member.machine.inside():
        yield filled_member


WEB = ["A 10.0.0.1", "A 10.0.1.2"]
WEB_SRV = ["SRV 1 2 80 0a000102.addr.dc1.consul.", "SRV 1 7 80 a.node.dc1.consul."]
SIX = "fd000000000000000000000000000001.addr.dc1.consul."
# None: the name does not exist.
LOOKUPS = {
    "web.service.consul": WEB,
    "WEB.Service.DC1.Consul +noedns": WEB,
    "web.service.default.ns.default.ap.dc1.dc.consul ANY": WEB,
    "web.service.consul AAAA": [],
    "web.service.consul SRV +tcp": WEB_SRV,
    "v1.2.web.service.consul": WEB[:1],
    "red.web.service.consul": None,
    "_web._tcp.consul SRV": WEB_SRV,
    "_web._blue.service.dc1.consul SRV": WEB_SRV[1:],
    "web.service.dc2.consul": None,
    "none.service.consul": None,
    "web.query.consul": None,
    "six.service.consul AAAA": ["AAAA fd00::1"],
    "six.service.consul SRV": [f"SRV 1 1 80 {SIX}"],
    f"{SIX} AAAA": ["AAAA fd00::1"],
    "0a000102.addr.dc1.consul": WEB[1:],
    "0a00010z.addr.dc1.consul": None,
    "twice.service.consul": WEB[:1],
    "outside.service.consul": ["CNAME db.example.com."],
    "outside.service.consul SRV": ["SRV 1 1 80 db.example.com."],
    "alias.service.consul": [*WEB, "CNAME web.service.consul."],
    "loop.service.consul": ["CNAME loop.service.consul."],
    "far.node.consul": ["CNAME db.example.com."],
    "x.y.node.consul": ["A 10.0.0.9"],
    "x.y.node.dc1.consul TXT": ['TXT "plain"', 'TXT "rack=7"'],
    "none.node.consul": None,
    "consul NS": ["NS n1.node.dc1.consul."],
    "-x 10.0.0.1": ["PTR a.node.dc1.consul."],
    "-x fd00::1": ["PTR six.service.dc1.consul."],
    "-x 10.9.9.9": None,
}
SOA = r"consul\. 0 IN SOA ns\.consul\. hostmaster\.consul\. \d{10} 3600 600 86400 0"


@pytest.mark.parametrize("question", LOOKUPS)
def test_dig_resolves_the_names_of_consul(member, question):
    got, expected = dig(member.dns_port, question), LOOKUPS[question]
    assert (got.status, got.data) == ("NXDOMAIN" if expected is None else "NOERROR", expected or [])
    assert got.flags == ["qr", "aa", "rd"]
    assert re.fullmatch("" if expected else SOA, "".join(got.authority))


def test_additional_section_has_addresses_and_the_client_subnet(member):
    got = dig(member.dns_port, "web.service.consul SRV +subnet=10.1.2.0/24")
    assert got.additional == ["0a000102.addr.dc1.consul. 0 IN A 10.0.1.2", "a.node.dc1.consul. 0 IN A 10.0.0.1"]
    assert "CLIENT-SUBNET: 10.1.2.0/24/0" in got.text
    got = dig(member.dns_port, "consul SOA")
    assert re.fullmatch(SOA, *got.answer)
    assert got.authority == ["consul. 0 IN NS n1.node.dc1.consul."]
    assert got.additional == [f"n1.node.dc1.consul. 0 IN A {member.machine.address}"]
    assert dig(member.dns_port, "consul +edns=1 +noednsneg").status == "BADVERS"


def test_large_srv_answer_has_the_address_of_each_target(member, recommended):
    writer = recommended.grant("big", "--write", "/witan/services/big/")
    # 400 records need more than the 16 KiB that a compression pointer reaches.
    for block in range(4):
        puts = "".join(f'put /witan/services/big/g/{block}-{i} {{"address":"10.5.{block}.{i}"}}\n' for i in range(100))
        writer.etcdctl("txn", stdin="\n" + re.sub("{.*}", lambda m: json.dumps(m[0]), puts) + "\n\n")
    member.operator.consul("GET", "/v1/catalog/services?consistent")
    got = dig(member.dns_port, "big.service.consul SRV +tcp")
    assert len(got.data) == 400
    assert [record.split()[-1] for record in got.data] == [record.split()[0] for record in got.additional]


def test_reverse_lookup_follows_a_changed_address(member):
    for new, old in (("10.2.0.1", "10.2.0.2"), ("10.2.0.2", "10.2.0.1")):
        register(member, "moving", "m", new)
        assert dig(member.dns_port, f"-x {new}").data == ["PTR m.node.dc1.consul."]
        assert dig(member.dns_port, f"-x {old}").status == "NXDOMAIN"


def check_that_answers_follow_health(member, port, service):
    register(member, service, "h1", "10.3.0.1")
    for status, expected in (("passing", 2), ("critical", 1), ("passing", 2)):
        register(member, service, "h2", "10.3.0.2", status)
        assert dig(port, f"{service}.service.consul").data == ["A 10.3.0.1", "A 10.3.0.2"][:expected]


def test_dig_does_not_find_critical_instances(member):
    check_that_answers_follow_health(member, member.dns_port, "direct")


@pytest.fixture
def spare_port(member):
    port = harness.Port()
    yield port
    port.release()


def test_client_of_dnsmasq_does_not_find_critical_instances(member, spare_port):
    argv = [
        "/usr/sbin/dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--bind-interfaces",
        "--listen-address=127.0.0.1", f"--port={spare_port.number}",
        f"--server=/consul/127.0.0.1#{member.dns_port.number}",
    ]
    with harness.RunningProcess(argv) as dnsmasq:
        assert "started" in dnsmasq.line()
        assert dig(spare_port, "_web._tcp.service.consul SRV").data == WEB_SRV
        assert dig(spare_port, "forwarded.service.consul").status == "NXDOMAIN"
        check_that_answers_follow_health(member, spare_port, "forwarded")


class PortHandler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n%d" % self.server.server_port)


@contextlib.contextmanager
def backend():
    """Yields the port of an HTTP server that answers with this port."""
    with http.server.HTTPServer(("127.0.0.1", 0), PortHandler) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()


HAPROXY = """
global
  maxconn 100
resolvers witan
  nameserver member {dns}
  accepted_payload_size 8192
  timeout resolve 100ms
  hold valid 100ms
  hold obsolete 100ms
listen shop
  mode http
  bind {listen}
  timeout connect 10s
  timeout client 10s
  timeout server 10s
  balance roundrobin
  server-template shop 4 _shop._tcp.service.consul resolvers witan resolve-opts allow-dup-ip init-addr none
"""


def test_haproxy_sends_no_requests_to_critical_instances(member, spare_port, tmp_path):
    def reached():
        try:
            return {consul_server.call(spare_port.address, "GET", "/").text for _ in range(6)}
        except ConnectionError:
            return set()

    config = tmp_path / "haproxy.cfg"
    config.write_text(HAPROXY.format(dns=member.dns_listen, listen=spare_port.address))
    with backend() as first, backend() as second, harness.RunningProcess(["/usr/sbin/haproxy", "-db", "-f", config]):
        register(member, "shop", "s1", "127.0.0.1", Port=first)
        for status, ports in (("passing", [first, second]), ("critical", [first]), ("passing", [first, second])):
            register(member, "shop", "s2", "127.0.0.1", status, Port=second)
            eventually(lambda ports=ports: reached() == set(map(str, ports)))


def packet(name=b"\3web\7service\6consul\0", flags=0, questions=1, kind=1, dns_class=1, extra=()):
    header = struct.pack(">6H", 7, flags, questions, 0, 0, len(extra))
    return header + name + struct.pack(">HH", kind, dns_class) + b"".join(extra)


def opt(options=b""):
    return struct.pack(">BHHIH", 0, 41, 1232, 0, len(options)) + options


FORMERR, NOTIMP, REFUSED = 1, 4, 5
# None: no response.
BAD_PACKETS = {
    "empty": (b"", None),
    "half a header": (packet()[:6], None),
    "response": (packet(flags=0x8000), None),
    "oversized": (packet() + bytes(9000), None),
    "no question": (packet(questions=0), FORMERR),
    "many questions": (packet(questions=65535), FORMERR),
    "pointer loop": (packet(b"\xc0\x0c"), FORMERR),
    "pointer into the header": (packet(b"\xc0\x02"), FORMERR),
    "long label": (packet(b"\x40" + b"a" * 64 + b"\0"), FORMERR),
    "long name": (packet(b"\1a" * 128 + b"\0"), FORMERR),
    "two OPT records": (packet(extra=[opt(), opt()]), FORMERR),
    "cut option": (packet(extra=[opt(b"\0\x08\0\x09a")]), FORMERR),
    "short subnet": (packet(extra=[opt(b"\0\x08\0\x01a")]), FORMERR),
    "update": (packet(flags=5 << 11), NOTIMP),
    "zone transfer": (packet(kind=252), NOTIMP),
    "class CHAOS": (packet(dns_class=3), REFUSED),
    "other domain": (packet(b"\3org\0"), REFUSED),
    "root": (packet(b"\0"), REFUSED),
}


@pytest.mark.parametrize("name", BAD_PACKETS)
def test_bad_packet_does_not_affect_the_next_query(member, name):
    message, code = BAD_PACKETS[name]
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(10)
        client.connect(("127.0.0.1", member.dns_port.number))
        client.send(message)
        if code is not None:
            assert client.recv(512)[3] == code
        client.send(b"ok" + packet()[2:])
        assert client.recv(512).startswith(b"ok\x84\0\0\1\0\2")


def test_pipelined_queries_are_answered_after_a_half_close(member):
    with socket.create_connection(("127.0.0.1", member.dns_port.number), timeout=8) as client:
        client.sendall((struct.pack(">H", len(packet())) + packet()) * 100 + b"\0\x20cut")
        client.shutdown(socket.SHUT_WR)
        assert client.makefile("rb").read().count(socket.inet_aton("10.0.1.2")) == 100


def test_member_logs_why_its_token_finds_no_service(make_recommended):
    def explains(reason):
        assert "NXDOMAIN" in machine.run("dig @127.0.0.1 -p 8600 consul.service.consul")
        return f"DNS finds no services, because {reason}" in machine.log()

    cluster = make_recommended()
    (machine,) = cluster.members
    eventually(lambda: explains("it has no token: run `witan grant dns --dns`"))
    assert "DNS finds" not in cluster.operator.witan("status")
    cluster.operator.witan("consul", "acl", "set-agent-token", "dns", cluster.grant("dns").field("token"))
    eventually(lambda: explains("its token lacks service:read"))
    cluster.operator.witan("grant", "dns", "--dns")
    assert machine.run("dig @127.0.0.1 -p 8600 +short consul.service.consul").split() == [machine.address]
    assert "DNS finds" not in cluster.operator.witan("status")
    cluster.operator.witan("grant", "dns", "--revoke")
    assert "DNS finds no services at n1" in cluster.operator.witan("status")
    eventually(lambda: explains("its token is unknown"))


def test_flags_set_domains_ttls_and_limits(tmp_path):
    flags = (
        "--dns-domain=Corp.Test.", "--dns-alt-domain=consul", "--dns-service-ttl=web=5s,web*=6s,*=7s",
        "--dns-node-ttl=1m", "--dns-negative-ttl=9s", "--dns-only-passing=true", "--dns-enable-truncate=true",
        "--dns-udp-answer-limit=1", "--dns-a-record-limit=2",
    )
    with consul_server.cluster(1, tmp_path, *flags) as members:
        one, port = members[0], members[0].dns_port
        register(one, "web", "b", "10.0.0.2", "warning")
        for name, ttl in (("web", 5), ("web2", 6), ("db", 7)):
            register(one, name, "a", "10.0.0.1")
            assert dig(port, f"{name}.service.corp.test").answer == [f"{name}.service.corp.test. {ttl} IN A 10.0.0.1"]
        assert dig(port, "web.service.consul SRV").data == ["SRV 1 1 80 a.node.dc1.consul."]
        assert dig(port, "a.node.consul").answer == ["a.node.consul. 60 IN A 10.0.0.1"]
        assert dig(port, "z.node.consul").authority[0].startswith("consul. 9 IN SOA")
        register(one, "db", "b", "10.0.0.2")
        register(one, "db", "c", "10.0.0.3")
        assert len(dig(port, "db.service.consul +noedns +ignore").data) == 1
        assert len(dig(port, "db.service.consul +noedns").data) == 2  # dig retries over TCP


def test_dns_runs_without_the_http_api(tmp_path):
    members = consul_server.cluster(1, tmp_path)
    one = members[0]
    one.consul_listen = "off"
    with members:
        harness.etcdctl(one.endpoint, "put", "/witan/services/web/a/1", '{"address": "10.0.0.1"}')
        eventually(lambda: dig(one.dns_port, "web.service.consul").data == ["A 10.0.0.1"])
        with socket.create_connection(("127.0.0.1", one.dns_port.number)):
            one.stop()
        assert one.process.returncode == 0


class IsolatedServer(consul_server.ConsulServer):
    """A member in a network namespace that has only a loopback interface."""

    PREFIX = ["unshare", "--map-root-user", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "-"]

    def argv(self):
        return [*self.PREFIX, *super().argv()]


@pytest.mark.parametrize("wildcard", ["0.0.0.0", "[::]"])
def test_reply_on_a_wildcard_address_comes_from_the_queried_address(tmp_path, wildcard):
    if subprocess.run([*IsolatedServer.PREFIX, "test", "-e", "/proc/net/if_inet6"], check=False).returncode != 0:
        pytest.skip("needs a network namespace with IPv6")
    members = harness.Cluster("witan", 1, tmp_path, server_class=IsolatedServer)
    members[0].dns_listen = f"{wildcard}:53"
    with members:
        # dig ignores a reply from another address.
        enter = ["nsenter", f"--target={members[0].pid}", "--user", "--net", "--preserve-credentials"]
        subprocess.run([*enter, "dig", "-r", "-b", "127.0.0.1", "@127.0.0.9", "consul"], check=True, timeout=30)


class ServerWithDefaultPorts(harness.WitanServer):
    def argv(self):
        argv = super().argv()
        first = argv.index("--consul-listen")
        return argv[:first] + argv[first + 4:]


def test_taken_port_prevents_the_start_only_if_it_was_asked_for(tmp_path):
    with harness.Cluster("witan", 2, tmp_path, server_class=ServerWithDefaultPorts) as members:
        logs = "".join(server.output.text() for server in members.servers)
        for flag in ("consul", "dns"):
            assert f"the default address of --{flag}-listen is not served" in logs
            other = harness.WitanServer(flag, tmp_path / flag)
            setattr(other, f"{flag}_listen", members[0].endpoint)
            members.servers.append(other)
            assert other.start().wait_exit() == 1
