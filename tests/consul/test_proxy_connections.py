"""Open connections of a proxy outlast a new registration, and end when the machine of the peer vanishes."""

import concurrent.futures

import pytest

import consul_server
from clients import mesh
from clients.mesh import answer_at, exchange
from clusters import machines
from waiting import eventually


def test_connections_outlast_new_timeouts_and_swapped_ports(tmp_path):
    with consul_server.cluster(1, tmp_path) as cluster, mesh.Scene(tmp_path) as scene:
        server, own, first, second = cluster[0], scene.port(), scene.port(), scene.port()

        def offer(timeout_ms, **ports):
            config = {"connect_timeout_ms": timeout_ms}
            upstreams = [{"DestinationName": name, "LocalBindPort": ports[name], "Config": config} for name in ports]
            scene.register(server, "web", own, upstreams=upstreams)

        for name in ("db", "cache"):
            scene.service([server], name)
        offer(5000, db=first, cache=second)
        scene.proxy([server], "-sidecar-for", "web")
        eventually(lambda: answer_at(first) == "db")
        with mesh.connect(first) as lasting:
            assert exchange(lasting) == "db"
            offer(6000, db=second, cache=first)
            eventually(lambda: (answer_at(first), answer_at(second)) == ("cache", "db"))
            assert exchange(lasting) == "db"
            offer(6000, cache=first)
            eventually(lambda: exchange(lasting) == "")


@pytest.mark.long
def test_vanished_machine_ends_connections_and_a_stalled_reader_does_not(tmp_path, stack):
    network = stack.enter_context(machines.network_in(tmp_path))
    near, far = network.add("near", "far")
    with near.inside(), mesh.Scene(tmp_path) as scene:
        cluster = consul_server.cluster(1, tmp_path)
        server = cluster[0]
        server.consul_listen = f"{near.address}:{server.consul_port.number}"
        server.options.extra = (*server.options.extra, "--insecure-clients")
        scene.enter_context(cluster)

        def connection_to(name, site, public):
            with site.inside():
                local = scene.enter_context(mesh.Echo(name)).port
                flags = ("-service", name, "-listen", f"{site.address}:{public}", "-service-addr", f"127.0.0.1:{local}")
                scene.proxy([server], *flags).says("taking the connections")
            instance = {"Name": name, "Address": site.address, "Port": public, "Connect": {"Native": True}}
            server.put("/v1/agent/service/register", instance)
            connection = scene.enter_context(mesh.connect(scene.upstream([server], "web", name)[1]))
            assert exchange(connection) == name
            connection.settimeout(90)
            return connection

        stalled = connection_to("stalled", near, 7000)
        lines = (b"x" * 1023 + b"\n") * (32 << 10)
        sender = scene.enter_context(concurrent.futures.ThreadPoolExecutor())
        sender.submit(stalled.sendall, lines)
        idle, busy = connection_to("idle", far, 7001), connection_to("busy", far, 7002)
        network.cut(far)
        busy.sendall(b"lost\n")
        for connection in (idle, busy):
            with pytest.raises(ConnectionResetError):
                connection.recv(1)
        echoed = lines.replace(b"x" * 1023, b"stalled " + b"x" * 1023)
        with stalled.makefile("rb") as reader:
            assert len(reader.read(len(echoed))) == len(echoed)
