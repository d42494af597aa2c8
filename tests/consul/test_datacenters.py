"""Links of plain members and of Consul's settings: errors, failover, replication, and a cut link."""

import contextlib
import select
import socket
import socketserver
import threading
import time

import pytest

import consul_server
import harness
from clients import certificates, consul_agents, mesh
from clients.consul_agents import dig
from clients.mesh import answer_at, consul, run
from clusters import machines
from consul_server import call
from foreign.access_consul import ask
from scenes.wan_servers import MANAGER, wan_server
from waiting import eventually


@pytest.fixture
def scene(tmp_path):
    with mesh.Scene(tmp_path) as made:
        yield made


@pytest.fixture
def federate(scene, tmp_path):
    """federate(dc1=FLAGS, dc2=FLAGS) starts one member for each datacenter, with links to all others."""

    def start(**flags_of):
        clusters = {name: consul_server.cluster(1, tmp_path / name) for name in flags_of}
        links = [f"--federate={name}={cluster.endpoints}" for name, cluster in clusters.items()]
        for name, cluster in clusters.items():
            cluster.options.extra = (f"--consul-datacenter={name}", *links, *flags_of[name])
            scene.enter_context(cluster)
        members = [cluster[0] for cluster in clusters.values()]
        for member in members:
            eventually(lambda one=member: len(reached_by(one)) == len(members) - 1)
        return members

    return start


def reached_by(member):
    lines = call(member.endpoint, "GET", "/metrics").text.splitlines()
    return [line.split('"')[1] for line in lines if line.startswith("witan_datacenter_reachable") and line[-1] == "1"]


def register(server, name, address, **fields):
    server.put("/v1/agent/service/register", {"Name": name, "Address": address, "Port": 80} | fields)


def addresses(server, name):
    return [record.split()[-1] for record in dig(server, name, "A").get("ANSWER A", [])]


def add_query(server, name, **failover):
    query = {"Name": name, "Service": {"Service": "web", "Failover": failover}, "DNS": {"TTL": "7s"}}
    return server.call("POST", "/v1/query", query).json["ID"]


def executed(server, name):
    found = server.get(f"/v1/query/{name}/execute").json
    return found["Datacenter"], found["Failovers"], len(found["Nodes"])


def test_unknown_and_stopped_datacenters_and_loops_are_errors(federate):
    one, two = federate(dc1=("--primary-datacenter=dc2",), dc2=("--primary-datacenter=dc1",))
    assert consul(one, "kv get", "-datacenter=dc3", "a", code=1).strip().endswith("(No path to datacenter)")
    assert "forwarding loop (dc1,dc2,dc1)" in consul(one, "intention create", "a", "b", code=1)
    assert one.output.wait_for("give all datacenters the same primary datacenter", 20)
    two.kill()
    refusal = one.call("PUT", "/v1/kv/a?dc=dc2", "1")
    assert (refusal.status, two.endpoint in refusal.text) == (500, True)
    assert dig(one, "web.service.dc2.consul", "A")["status"] == "SERVFAIL"
    two.start().wait_ready()
    eventually(lambda: one.call("PUT", "/v1/kv/a?dc=dc2", "1").status == 200)


def test_bad_links_end_the_start(tmp_path):
    for flags, reason in [
        (("--federate=dc2=192.0.2.1:2379",), "without TLS"),
        (("--federate=dc2=127.0.0.1.invalid:2379", "--primary-datacenter=dc3"), "without TLS"),
        (("--federate=dc2=" + ",".join(f"127.0.0.1:{port}" for port in range(1, 258)),), "at most 256"),
        (("--federate=dc2=https://127.0.0.1:1",), "needs --link-ca-file"),
        (("--link-ca-file=ca.pem",), "needs TLS for clients"),
        (("--federate=127.0.0.1:1",), "NAME=ENDPOINTS"),
        (("--federate=DC 2=127.0.0.1:1",), "no name of a datacenter"),
        (("--primary-datacenter=dc2",), "no link leads to the primary datacenter"),
    ]:
        assert reason in run("serve", "--data-dir", tmp_path / "data", *flags, code=2)


def test_query_fails_over_by_list_and_by_round_trip(federate, scene, tmp_path):
    one, two, three = federate(dc1=(), dc2=(), dc3=())
    add_query(one, "listed", Datacenters=["unknown", "dc3", "dc2"])
    add_query(one, "nearest", NearestN=1)
    assert executed(one, "listed") == ("dc1", 2, 0)
    register(two, "web", "10.0.0.2")
    assert executed(one, "listed") == ("dc2", 2, 1)
    register(three, "web", "10.0.0.3")
    assert executed(one, "listed") == ("dc3", 1, 1)
    agent = consul_agents.WitanAgent("a1", tmp_path, one.endpoint)
    scene.callback(agent.dispose)
    for server in (one, agent.start().wait_ready()):
        assert dig(server, "listed.query.consul", "A")["ANSWER A"] == ["listed.query.consul. 7 IN A 10.0.0.3"]
        assert addresses(server, "web.service.dc2.consul") == ["10.0.0.2"]
        assert server.get("/v1/catalog/service/web?dc=dc3").json[0]["ServiceAddress"] == "10.0.0.3"
    for stopped, other, name in ((two, three, "dc3"), (three, two, "dc2")):
        other.resume()
        stopped.pause()
        eventually(lambda name=name: reached_by(one) == [name])
        assert executed(one, "nearest") == (name, 1, 1)
    register(one, "web", "10.0.0.1")
    assert (executed(one, "listed"), addresses(agent, "nearest.query.consul")) == (("dc1", 0, 1), ["10.0.0.1"])


def test_query_that_misses_a_datacenter_keeps_only_the_last_instances_of_that_datacenter(federate, scene, tmp_path):
    one, two = federate(dc1=(), dc2=())
    add_query(one, "web", NearestN=1)
    agent = consul_agents.WitanAgent("a1", tmp_path, one.endpoint)
    scene.callback(agent.dispose)

    def found():
        nodes = agent.get("/v1/query/web/execute?cached").json["Nodes"]
        assert addresses(agent, "web.query.consul") == [node["Service"]["Address"] for node in nodes]
        return dig(agent, "web.query.consul", "A")["status"], [node["Node"]["Datacenter"] for node in nodes]

    def finds(*expected):
        eventually(lambda: found() == expected, ignoring=AssertionError)

    agent.start().wait_ready()
    finds("NXDOMAIN", [])
    register(two, "web", "10.0.0.2")
    finds("NOERROR", ["dc2"])
    two.kill()
    assert dig(one, "web.query.consul", "A")["status"] == "SERVFAIL"
    assert agent.get("/v1/query/web/execute").headers["X-Witan-Unreachable"] == "dc2"
    assert found() == ("NOERROR", ["dc2"])
    register(one, "web", "10.0.0.1")
    finds("NOERROR", ["dc1"])
    one.put("/v1/agent/service/deregister/web")
    finds("SERVFAIL", [])

    register(one, "web", "10.0.0.1")
    finds("NOERROR", ["dc1"])
    one.kill()
    assert found() == ("NOERROR", ["dc1"])


@pytest.mark.long
def test_proxy_keeps_the_instances_of_a_query_whose_datacenter_has_no_server(federate, scene):
    one, two = federate(dc1=(), dc2=("--primary-datacenter=dc1",))
    add_query(one, "web", NearestN=1)
    scene.service([two], "web")
    proxy, port = scene.upstream([one], "api", "query:web")
    eventually(lambda: answer_at(port) == "web")
    two.kill()
    proxy.says("no path to the datacenter dc2")
    assert answer_at(port) == "web"


@pytest.mark.long
def test_agent_reaches_another_datacenter_without_a_local_quorum(federate, scene, tmp_path):
    (two,) = federate(dc2=())
    own = consul_server.cluster(2, tmp_path / "dc1")
    own.options.extra = (f"--federate=dc2={two.endpoint}",)
    scene.enter_context(own)
    agent = consul_agents.WitanAgent("a1", tmp_path, own[0].endpoint)
    scene.callback(agent.dispose)
    agent.start().wait_ready()
    own[1].kill()
    eventually(lambda: "witan_agent_has_leader 0" in agent.get("/v1/agent/metrics?format=prometheus").text, 60)
    agent.put("/v1/kv/a?dc=dc2", "1")
    assert agent.get("/v1/kv/a?dc=dc2&raw").text == two.get("/v1/kv/a?raw").text == "1"


class SlowWay(socketserver.ThreadingTCPServer):
    """Passes connections to a port, and delays each piece of both directions."""

    daemon_threads = True

    def __init__(self, port):
        super().__init__(("127.0.0.1", 0), None)
        self.port = port
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def finish_request(self, near, _):
        with contextlib.suppress(OSError), mesh.connect(self.port) as far:
            while piece := (source := select.select([near, far], [], [])[0][0]).recv(65536):
                time.sleep(0.2)
                (far if source is near else near).sendall(piece)

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


def test_nearest_datacenter_is_the_one_with_the_shorter_round_trip(make_consul):
    far, near = (make_consul(1, f"--consul-datacenter={name}")[0] for name in ("dc2", "dc3"))
    for server in (far, near):
        register(server, "web", "10.0.0.2")
    with SlowWay(far.client_port.number) as way:
        one = make_consul(1, f"--federate=dc2=127.0.0.1:{way.server_address[1]}", f"--federate=dc3={near.endpoint}")[0]
        eventually(lambda: len(reached_by(one)) == 2)
        add_query(one, "nearest", NearestN=2)
        assert one.get("/v1/catalog/datacenters").json == ["dc1", "dc3", "dc2"]
        assert executed(one, "nearest") == ("dc3", 1, 1)


def test_proxy_follows_a_query_to_another_datacenter_and_back(federate, scene):
    one, two = federate(dc1=(), dc2=("--primary-datacenter=dc1",))
    scene.service([one], "web", "near")
    scene.service([two], "web", "far")
    add_query(one, "any", NearestN=1)
    _, port = scene.upstream([one], "api", "query:any")
    with mesh.Load(port):
        for enable, expected in (("true", "far"), ("false", "near")):
            one.put(f"/v1/agent/service/maintenance/near?enable={enable}")
            eventually(lambda name=expected: answer_at(port) == name)


def test_primary_that_has_lost_its_data_does_not_erase_the_copy(federate, tmp_path):
    one, two = federate(dc1=(), dc2=("--primary-datacenter=dc1",))
    consul(one, "intention create", "-deny", "*", "*")
    eventually(lambda: two.get("/v1/connect/intentions").json)
    for server in (one, two):
        server.stop()
    one.data_dir = tmp_path / "empty"
    for server in (one, two):
        server.start().wait_ready()
    assert two.output.wait_for("it has lost its data or is another cluster", 20)
    consul(two, "intention check", "a", "b", code=1)
    run("del", "/witan/primary", "--endpoints", two.endpoint)
    assert two.output.wait_for("such as the config entry service-intentions/", 20)
    consul(two, "intention check", "a", "b", code=1)
    run("put", "/witan/primary", one.get("/v1/connect/ca/roots").json["TrustDomain"], "--endpoints", two.endpoint)
    eventually(lambda: not two.get("/v1/connect/intentions").json)


def test_only_servers_with_a_trusted_certificate_join_by_the_wan_port(scene, tmp_path):
    names = [f"server.dc{number}.consul" for number in (1, 2, 3)]
    ours, foreign = (certificates.Authority(tmp_path / name, names) for name in ("ours", "foreign"))
    one, seed = wan_server(scene, "dc1", tls=ours.consul_settings(names[0]))
    two, second = wan_server(scene, "dc2", tls=ours.consul_settings(names[1]), retry_join_wan=seed)
    three, _ = wan_server(scene, "dc3", tls=foreign.consul_settings(names[2]), retry_join_wan=seed)
    assert three.output.wait_for("its certificate is not valid", 20)
    eventually(lambda: one.call("PUT", "/v1/kv/a?dc=dc2", "1").status == 200)
    assert (two.get("/v1/kv/a?raw").text, one.get("/v1/catalog/datacenters").json) == ("1", ["dc1", "dc2"])
    listed = one.get("/v1/agent/members?wan=1").json
    assert [f"{member['Addr']}:{member['Port']}" for member in listed] == seed + second
    assert listed[0]["Tags"] == one.get("/v1/agent/members").json[0]["Tags"]


def test_consuls_configuration_joins_datacenters_and_replicates_tokens(scene):
    def server(name, **settings):
        tokens = {"master": MANAGER, "agent": MANAGER, "replication": MANAGER}
        return wan_server(scene, name, acl={"enabled": True, "default_policy": "deny", "tokens": tokens}, **settings)

    one, seed = server("dc1")
    two, three = (server(name, retry_join_wan=seed)[0] for name in ("dc2", "dc3"))
    eventually(lambda: ask(three, MANAGER, "GET", "kv/a?dc=dc2").status == 404)

    policy = {"Name": "writer", "Rules": 'key_prefix "a" { policy = "write" }', "Datacenters": ["dc2"]}
    ask(two, MANAGER, "PUT", "acl/policy", policy).json  # noqa: B018 (checks the status)
    token = ask(three, MANAGER, "PUT", "acl/token", {"Policies": [{"Name": "writer"}]}).json
    secret = token["SecretID"]
    eventually(lambda: ask(two, secret, "PUT", "kv/a").status == 200)
    assert [ask(one, secret, "PUT", path).status for path in ("kv/a", "kv/a?dc=dc2", "kv/b?dc=dc2")] == [403, 200, 403]
    local = ask(two, MANAGER, "PUT", "acl/token", {"Local": True, "Policies": [{"Name": "writer"}]}).json["SecretID"]
    assert [ask(agent, local, "GET", "acl/token/self").status for agent in (one, two)] == [403, 200]
    assert ask(two, None, "GET", "acl/replication").json["SourceDatacenter"] == "dc1"

    two.stop()
    assert ask(one, MANAGER, "DELETE", "acl/token/" + token["AccessorID"]).status == 200
    assert two.start().output.wait_for("replicating from the datacenter dc1", 30)
    one.kill()
    assert [ask(two, one_secret, "PUT", "kv/a").status for one_secret in (secret, local)] == [403, 200]


class FarServer(consul_server.ConsulServer):
    """Serves etcd's port with TLS at all addresses of its site, and Consul's API without TLS on loopback."""

    def argv(self):
        words = super().argv()
        words[words.index("--etcd-listen") + 1] = f"0.0.0.0:{self.client_port.number}"
        return [*words, "--allow-plain-clients", "--insecure-clients"]


@contextlib.contextmanager
def far_clusters(tmp_path, authorities, size):
    """Yields the machines of two sites, each with the fields `cluster`, `member` and `urls`."""
    with machines.network_in(tmp_path) as network, contextlib.ExitStack() as stack:
        pair = network.add("site1", "site2")
        for number, site in enumerate(pair, 1):
            with site.inside():
                site.cluster = harness.Cluster("witan", size, tmp_path / f"dc{number}", None, FarServer)
            site.member = site.cluster[0]
            site.urls = ",".join(f"https://{site.address}:{one.client_port.number}" for one in site.cluster.servers)
        links = [f"--federate=dc{number}={site.urls}" for number, site in enumerate(pair, 1)]
        for number, (site, authority) in enumerate(zip(pair, authorities, strict=True), 1):
            names = (f"--consul-datacenter=dc{number}", "--primary-datacenter=dc1")
            site.cluster.options.extra = (*names, *links, *authority.server_flags(f"dc{number}"))
            with site.inside():
                stack.enter_context(site.cluster)
        yield pair


def new_authority(directory):
    return certificates.Authority(directory, ("dc1=10.9.0.1", "dc2=10.9.0.2"), ("mirror",))


def test_link_needs_a_certificate_of_a_trusted_authority(tmp_path):
    with far_clusters(tmp_path, [new_authority(tmp_path / name) for name in "ab"], 1) as (one, two), one.inside():
        eventually(lambda: "its certificate is not valid" in one.member.get("/v1/kv/a?dc=dc2").text)
        with socket.create_connection((two.address, two.member.client_port.number), timeout=20) as plain:
            request = b"GET /v1/internal/datacenter/replica HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"
            plain.sendall(b"\xffwitan-registry/1\r\n\r\n" + request)
            assert b"needs a client certificate" in plain.makefile("rb").read()


def test_clusters_serve_through_a_cut_link_fail_over_and_converge(scene, tmp_path):
    authority = new_authority(tmp_path / "certs")
    tls = authority.client_flags("mirror")

    def data(site):
        with site.inside():
            keys = mesh.json_lines(run("get", "/data/", "--prefix", "--json", "--endpoints", site.urls, *tls))
        return [(one["key"], one["value"]) for one in keys]

    def write(site, *words):
        with site.inside():
            run(*words, "--endpoints", site.member.endpoint, *tls)

    with far_clusters(tmp_path, [authority] * 2, 3) as (one, two):
        with two.inside():
            register(two.member, "web", "10.0.0.2")
            to = [word.replace("--", "--to-", 1) for word in tls]
            flags = ("--endpoints", one.urls, *tls, "--to", two.member.endpoint, *to)
            mirror = scene.start("mirror", harness.require_witan(), "mirror", "/data/", *flags)
        for name in "abc":
            write(one, "put", f"/data/{name}", "before")
        with one.inside():
            register(one.member, "web", "10.0.0.1")
            add_query(one.member, "web", NearestN=1)
            one.member.put("/v1/agent/service/maintenance/web?enable=true")
            eventually(lambda: addresses(one.member, "web.query.consul") == ["10.0.0.2"])
        eventually(lambda: len(data(two)) == 3)

        two.network.cut(two)
        write(one, "put", "/data/a", "during")
        write(one, "del", "/data/b")
        write(two, "put", "/own", "during")
        with one.inside():
            consul(one.member, "intention create", "-deny", "web", "db")
            eventually(lambda: executed(one.member, "web") == ("dc1", 1, 0))
            begun = time.monotonic()
            assert "No path to datacenter dc2" in one.member.get("/v1/kv/a?dc=dc2").text
            assert time.monotonic() - begun < 3  # does not wait for the timeout of a connection
            one.member.put("/v1/agent/service/maintenance/web?enable=false")
            assert addresses(one.member, "web.query.consul") == ["10.0.0.1"]
        with two.inside():
            two.member.put("/v1/kv/a", "local")
            assert addresses(two.member, "web.service.consul") == ["10.0.0.2"]
            consul(two.member, "intention check", "web", "db")
            assert "dc1" in consul(two.member, "intention create", "a", "b", code=1)
        mirror.says("trying again")

        two.network.heal(two)
        eventually(lambda: data(two) == data(one), 40)
        assert len(data(two)) == 2
        with two.inside():
            eventually(lambda: two.member.get("/v1/connect/intentions").json)
        with one.inside():
            eventually(lambda: one.member.get("/v1/kv/a?dc=dc2&raw").text == "local")
