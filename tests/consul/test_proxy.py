"""`witan proxy` between real processes: identities, intentions, the ends of connections, and failures."""

import contextlib
import http.server
import os
import pathlib
import re
import socket
import struct
import subprocess
import threading

import pytest

import consul_server
from clients import mesh
from clients.mesh import answer_at, consul, exchange
from consul_server import call
from foreign import conda_forge
from waiting import eventually

TRAEFIK = "3.7.1"


@pytest.fixture
def scene(tmp_path):
    with mesh.Scene(tmp_path) as made:
        yield made


@pytest.fixture
def servers(make_consul):
    return make_consul().servers


def test_connections_go_in_turn_to_the_healthy_instances(scene, servers):
    first, _ = scene.service(servers, "db", "db1")
    scene.service(servers, "db", "db2")
    _, port = scene.upstream(servers, "web", "db")
    assert sorted(answer_at(port) for _ in range(4)) == ["db1", "db1", "db2", "db2"]

    servers[0].put("/v1/agent/service/maintenance/db2?enable=true")
    eventually(lambda: {answer_at(port) for _ in range(4)} == {"db1"})
    servers[0].put("/v1/agent/service/maintenance/db2?enable=false")
    eventually(lambda: answer_at(port) == "db2")
    first.kill()  # the registry does not know that
    assert [answer_at(port) for _ in range(4)] == ["db2"] * 4


def test_changed_intention_closes_only_the_connections_that_it_denies(scene, servers):
    sidecar, _ = scene.service(servers, "db")
    web, api = (scene.upstream(servers, name, "db")[1] for name in ("web", "api"))
    with mesh.connect(web) as of_web, mesh.connect(api) as of_api:
        assert (exchange(of_web), exchange(of_api)) == ("db", "db")
        consul(servers[0], "intention create", "api", "db")
        consul(servers[0], "intention create", "-deny", "*", "*")
        sidecar.says("closed 1 connections")
        assert (exchange(of_web), exchange(of_api)) == ("", "db")
    assert answer_at(web) == ""
    sidecar.says("by the intention * => * (deny)")
    consul(servers[0], "intention delete", "*", "*")
    eventually(lambda: answer_at(web) == "db")


def test_half_close_reaches_the_service_whose_last_bytes_return(scene, servers):
    scene.service(servers, "db")
    _, port = scene.upstream(servers, "web", "db")
    lines = [os.urandom(500).hex().encode() + b"\n" for _ in range(8000)]
    with mesh.connect(port) as connection:

        def send():
            connection.sendall(b"".join(lines))
            connection.shutdown(socket.SHUT_WR)

        sender = threading.Thread(target=send)
        sender.start()
        received = connection.makefile("rb").read()
        sender.join()
    assert received == b"".join(b"db " + line for line in lines) + b"%d bytes" % (1001 * len(lines))


def test_connections_share_trunks_and_pass_by_a_service_that_is_down(scene, servers):
    sidecar, sidecar_port = scene.service(servers, "db", "db1")
    scene.register(servers[0], "db", scene.port(), "db2")
    scene.proxy(servers, "-sidecar-for", "db2").says("taking")
    _, port = scene.upstream(servers, "web", "db")
    connections = [scene.enter_context(mesh.connect(port)) for _ in range(300)]
    assert {exchange(one) for one in connections} == {"db1"}
    listed = subprocess.check_output(["ss", "-Htn", "state", "established", f"dport = :{sidecar_port}"], text=True)
    assert len(listed.splitlines()) == 2
    sidecar.kill()
    assert {exchange(one) for one in connections} == {""}
    sidecar.start().says("taking")
    assert answer_at(port) == "db1"


def test_service_may_close_its_output_first(scene, servers):
    listener = scene.enter_context(socket.create_server(("127.0.0.1", 0)))
    scene.register(servers[0], "db", listener.getsockname()[1])
    scene.proxy(servers, "-sidecar-for", "db").says("taking")
    with mesh.connect(scene.upstream(servers, "web", "db")[1]) as client, listener.accept()[0] as service:
        service.sendall(b"go on")
        service.shutdown(socket.SHUT_WR)
        assert client.makefile("rb").read() == b"go on"
        client.sendall(b"late")
        client.shutdown(socket.SHUT_WR)
        assert service.makefile("rb").read() == b"late"


@pytest.mark.parametrize("breaker", ["service", "client", "sidecar", "proxy"])
def test_break_arrives_as_a_reset_after_the_earlier_bytes(scene, servers, breaker):
    listener = scene.enter_context(socket.create_server(("127.0.0.1", 0)))
    scene.register(servers[0], "db", listener.getsockname()[1])
    sidecar = scene.proxy(servers, "-sidecar-for", "db").says("taking")
    proxy, port = scene.upstream(servers, "web", "db")
    with mesh.connect(port) as client, listener.accept()[0] as service:
        sender, reader = (client, service) if breaker == "client" else (service, client)
        reader.sendall(b"?")
        assert sender.recv(1) == b"?"  # the proxies have connected
        sender.sendall(b"a part")
        if breaker in ("service", "client"):
            sender.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            sender.close()
        assert reader.recv(100) == b"a part"
        if breaker in ("sidecar", "proxy"):
            (sidecar if breaker == "sidecar" else proxy).kill()
        with pytest.raises(ConnectionResetError):
            reader.recv(100)


def test_reader_that_stalls_stops_the_sender_and_ended_connections_are_freed(scene, servers):
    sidecar, _ = scene.service(servers, "db")
    proxy, port = scene.upstream(servers, "web", "db")

    def sockets():
        return sum(len(list(pathlib.Path(f"/proc/{one.pid}/fd").iterdir())) for one in (sidecar, proxy))

    sent = 0
    with mesh.connect(port) as connection, contextlib.suppress(TimeoutError):
        connection.settimeout(1)
        while sent < 1 << 30:
            sent += connection.send((b"x" * 1023 + b"\n") * 64)
    assert sent < 200 << 20  # the buffers of twelve sockets
    assert [answer_at(port) for _ in range(100)] == ["db"] * 100
    eventually(lambda: sockets() < 50)


def test_sidecar_refuses_a_missing_a_foreign_and_an_expired_certificate(scene, servers, make_consul):
    mesh.set_lifetimes(servers[0], "10s")
    sidecar, port = scene.service(servers, "db")
    own, roots = scene.identity(servers[0], "web")
    assert mesh.native_answer(port, own, roots) == "db"
    assert mesh.native_answer(port, None, roots) == "TLSV13_ALERT_CERTIFICATE_REQUIRED"
    sidecar.says("did not return a certificate")
    assert mesh.native_answer(port, scene.identity(make_consul()[0], "web")[0], roots) == "TLSV1_ALERT_UNKNOWN_CA"
    eventually(lambda: mesh.native_answer(port, own, roots) == "SSLV3_ALERT_CERTIFICATE_EXPIRED")
    assert mesh.native_answer(port, *scene.identity(servers[0], "web")) == "db"  # both are renewed


def test_upstream_refuses_an_instance_with_another_identity(scene, servers):
    _, port_of_cache = scene.service(servers, "cache")
    impostor = {"Name": "db", "Address": "127.0.0.1", "Port": port_of_cache, "Connect": {"Native": True}}
    servers[0].put("/v1/agent/service/register", impostor)
    proxy, port = scene.upstream(servers, "web", "db")
    assert answer_at(port) == ""
    proxy.says("/svc/cache, and not spiffe://")


def test_root_rotation_and_death_of_the_leader_fail_no_request(scene, make_consul):
    members = make_consul(3)
    leader = consul_server.leader_of(members)
    servers = sorted(members.servers, key=lambda one: one is not leader)
    other = servers[1]
    mesh.set_lifetimes(leader, "10s")
    consul(leader, "connect ca rotate", "-drop-old-roots")  # the first root would stay for its longer leaves
    proxies, ports = zip(*(scene.service(servers, "db", name) for name in ("db1", "db2")), strict=True)
    first_roots = scene.identity(leader, "web")[1]
    _, port = scene.upstream(servers, "web", "db")
    first_root = leader.get("/v1/connect/ca/roots").json["ActiveRootID"]
    with mesh.Load(port) as load:
        consul(leader, "connect ca rotate")
        leader.kill()
        eventually(lambda: other.call("PUT", "/v1/connect/ca/rotate").status == 200)
        # The load stays on its trunks, so a client with only the first root makes the handshakes.
        renewals = proxies[0].output.text().count("using a certificate")
        eventually(lambda: proxies[0].output.text().count("using a certificate") > renewals)
        assert mesh.native_answer(ports[0], scene.identity(other, "web")[0], first_roots) == "db1"
        eventually(lambda: len(other.get("/v1/connect/ca/roots?stale").json["Roots"]) == 1, 40)
    assert other.get("/v1/connect/ca/roots").json["ActiveRootID"] != first_root
    assert set(load.answers) == {"db1", "db2"}
    assert all(proxy.output.text().count("using a certificate") >= 3 for proxy in proxies)


def test_proxies_work_while_no_member_answers_and_follow_changes_afterwards(scene, servers):
    scene.service(servers, "db")
    consul(servers[0], "intention create", "-deny", "api", "db")
    (proxy, web), (_, api) = (scene.upstream(servers, name, "db") for name in ("web", "api"))
    with mesh.Load(web) as load:
        servers[0].kill()
        proxy.says("trying again")
        load.goes_on()
        assert answer_at(api) == ""
        servers[0].start().wait_ready()
        consul(servers[0], "intention create", "-replace", "api", "db")
        eventually(lambda: answer_at(api) == "db")


def test_sidecar_follows_its_registration_and_its_defaults(scene, servers):
    scene.service(servers, "db")
    scene.service(servers, "cache")
    port = scene.port()
    scene.register(servers[0], "web", 0, upstreams=[{"DestinationName": "db", "LocalBindPort": port}])
    scene.proxy(servers, "-sidecar-for", "web")
    eventually(lambda: answer_at(port) == "db")
    scene.register(servers[0], "web", 0, upstreams=[{"DestinationName": "cache", "LocalBindPort": port}])
    eventually(lambda: answer_at(port) == "cache")
    with mesh.connect(port) as first:
        assert exchange(first) == "cache"
        entry = 'Kind = "service-defaults"\nName = "cache"\nMaxInboundConnections = 1'
        consul(servers[0], "config write", "-", stdin=entry)
        eventually(lambda: answer_at(port) == "")
    eventually(lambda: answer_at(port) == "cache")


def test_proxy_registers_itself_until_it_is_stopped(scene, servers):
    echo, port = scene.enter_context(mesh.Echo("db")), scene.port()
    flags = ("-listen", f"127.0.0.1:{port}", "-service-addr", f":{echo.port}", "-register")
    proxy = scene.proxy(servers, "-service", "db", *flags)
    _, upstream = scene.upstream(servers, "web", "db")
    eventually(lambda: answer_at(upstream) == "db")
    registered = servers[0].get("/v1/catalog/connect/db").json
    for listen in (flags[1], f"127.0.0.1:{scene.port()}"):  # a second proxy with the same id fails to start
        more = ("-listen", listen, *flags[2:], *(() if listen == flags[1] else ("-upstream", f"a:{echo.port}")))
        assert "in use" in consul(servers[0], "connect proxy", "-service", "db", *more, code=1)
        assert servers[0].get("/v1/catalog/connect/db").json == registered
    proxy.stop()
    assert (proxy.process.returncode, servers[0].get("/v1/health/connect/db").json) == (0, [])


@pytest.mark.threads
def test_registration_of_a_proxy_outlasts_its_predecessor_and_a_deletion(scene, servers):
    def start(host):
        port = scene.port()
        proxy = scene.proxy(servers, "-service", "db", "-listen", f"{host}:{port}", "-service-addr", ":1", "-register")
        eventually(lambda: [one["ServicePort"] for one in instances()] == [port])
        return proxy

    def instances():
        return servers[0].get("/v1/catalog/connect/db").json

    predecessor, successor = start("127.0.0.1"), start("")
    registered = instances()
    predecessor.stop()
    assert (predecessor.process.returncode, instances()) == (0, registered)
    servers[0].put("/v1/agent/service/deregister/db-proxy")
    eventually(instances)
    successor.stop()
    assert (successor.process.returncode, instances()) == (0, [])


def test_sidecar_that_keeps_trying_waits_for_its_registration_but_not_for_a_mistake(scene, servers):
    sidecar = scene.proxy(servers, "-sidecar-for", "db", "-keep-trying").says("No sidecar proxy registered")
    scene.register(servers[0], "db", 1)
    sidecar.says("taking the connections")
    assert "in use" in consul(servers[0], "connect proxy", "-sidecar-for", "db", "-keep-trying", code=1)


def test_mistakes_end_the_proxy_with_their_reason(scene, servers):
    taken = scene.enter_context(mesh.Echo("other")).port
    for flags, reason in [
        ((), "must be specified"),
        (("-sidecar-for", "nobody"), "No sidecar proxy registered for nobody"),
        (("-proxy-id", "nobody"), "404"),
        (("-service", "a b", "-upstream", "db:1"), "no name of a service"),
        (("-service", "web", "-upstream", "db"), "expected"),
        (("-service", "web", "-upstream", f"db:{taken}"), "in use"),
    ]:
        assert reason in consul(servers[0], "connect proxy", *flags, code=1)
    proxy, port = scene.upstream(servers, "web", "db@nowhere")
    assert answer_at(port) == ""
    proxy.says("No path to datacenter")


@pytest.mark.long
def test_consuls_proxy_and_ours_talk_to_each_other_through_a_rotation(scene, servers, real_consul_program):
    def theirs(*flags):
        address = f"-http-addr={servers[0].consul_listen}"
        return scene.start("consul", real_consul_program, "connect", "proxy", address, *flags)

    scene.service(servers, "ours")
    scene.register(servers[0], "theirs", scene.enter_context(mesh.Echo("theirs")).port)
    theirs("-sidecar-for", "theirs")
    to_ours = scene.port()
    theirs("-service", "web", "-upstream", f"ours:{to_ours}")
    proxy, to_theirs = scene.upstream(servers, "web", "theirs")
    eventually(lambda: (answer_at(to_ours), answer_at(to_theirs)) == ("ours", "theirs"))
    with mesh.Load(to_ours), mesh.Load(to_theirs):
        consul(servers[0], "connect ca rotate")
        eventually(lambda: proxy.output.text().count("using a certificate") == 2)
    consul(servers[0], "intention create", "-deny", "web", "*")
    eventually(lambda: (answer_at(to_ours), answer_at(to_theirs)) == ("", ""))


@pytest.mark.accept
@pytest.mark.agent
def test_traefik_reaches_a_service_through_the_mesh(scene, servers, tmp_path):
    (tmp_path / "page").write_text("from the shop")

    class Files(http.server.SimpleHTTPRequestHandler):
        def __init__(self, *arguments):
            super().__init__(*arguments, directory=tmp_path)

    shop = scene.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Files))
    threading.Thread(target=shop.serve_forever, args=(0.02,), daemon=True).start()
    scene.callback(shop.shutdown)
    tags = ["traefik.enable=true", "traefik.http.routers.shop.rule=PathPrefix(`/`)"]
    scene.register(servers[0], "shop", shop.server_port, Tags=tags)
    sidecar = scene.proxy(servers, "-sidecar-for", "shop").says("taking")
    address = f"127.0.0.1:{scene.port()}"
    settings = ["connectAware=true", "connectByDefault=true", "exposedByDefault=false", "refreshInterval=1s"]
    settings += [f"endpoint.address={servers[0].consul_listen}", "watch=true"]
    scene.start(
        "traefik",
        conda_forge.installed("traefik", TRAEFIK) / "bin" / "traefik",
        "--global.checkNewVersion=false",
        "--global.sendAnonymousUsage=false",
        f"--entryPoints.web.address={address}",
        *(f"--providers.consulCatalog.{one}" for one in settings),
    )

    def fetch():
        with contextlib.suppress(ConnectionError):
            return call(address, "GET", "/page").text
        return ""

    eventually(lambda: fetch() == "from the shop", 60)
    consul(servers[0], "connect ca rotate")
    eventually(lambda: sidecar.output.text().count("using a certificate") == 2)
    assert fetch() == "from the shop"
    consul(servers[0], "intention create", "-deny", "traefik", "shop")
    eventually(lambda: re.match("Bad Gateway|Internal Server Error", fetch()))
    sidecar.says("denied traefik")
