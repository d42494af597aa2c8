"""The metrics of `witan proxy`, its retries, and the warnings of settings without effect."""

import socket

import pytest

from clients import mesh
from clients.commands import run_witan
from clients.mesh import answer_at, consul, exchange
from clients.metrics_page import metrics
from waiting import eventually

SERVICE = """service {
  name = "web"
  connect { sidecar_service { proxy {
    config { protocol = "tcp", bind_address = "127.0.0.1", envoy_prometheus_bind_addr = "0.0.0.0:9102" }
    upstreams = [{ destination_name = "db", local_bind_port = PORT,
                   config = { connect_timeout_ms = 500, limits = { max_connections = 3 } } }]
  } } }
}"""
IDLE = "has settings without effect, because the mesh carries only TCP and has no Envoy: "


@pytest.fixture
def scene(tmp_path):
    with mesh.Scene(tmp_path) as made:
        yield made


def counts_at(address, direction, service):
    labels = f'{{direction="{direction}",service="{service}"}}'
    return {name.removeprefix("witan_proxy_").removesuffix(labels): value
            for name, value in metrics(address).items() if name.endswith(labels) and value}


def test_metrics_count_connections_bytes_denials_and_failed_dials(scene, make_consul):
    servers, (of_db, of_web) = make_consul().servers, (f"127.0.0.1:{scene.port()}" for _ in range(2))
    scene.register(servers[0], "db", scene.enter_context(mesh.Echo("db")).port)
    sidecar = scene.proxy(servers, "-sidecar-for", "db", "-metrics-listen", of_db).says("taking the connections")
    _, port = scene.upstream(servers, "web", "db", "-metrics-listen", of_web)
    carried = {"connections_total": 1, "request_bytes_total": len("hello\n"), "response_bytes_total": len("db hello\n")}
    with mesh.connect(port) as connection:
        assert exchange(connection) == "db"
        assert counts_at(of_web, "out", "db") == counts_at(of_db, "in", "web") == carried | {"open_connections": 1}
        consul(servers[0], "intention create", "-deny", "web", "db")
        sidecar.says("closed 1 connections")
    assert answer_at(port) == ""
    assert counts_at(of_db, "in", "web") == carried | {"denials_total": 1}
    failed = carried | {"failed_dials_total": 1, "failed_connections_total": 1}
    eventually(lambda: counts_at(of_web, "out", "db") == failed)


def test_connection_tries_the_remaining_instance_after_the_silent_one_has_left_the_list(scene, make_consul):
    servers, port = make_consul().servers, scene.port()
    silent = scene.enter_context(socket.create_server(("127.0.0.1", scene.register(servers[0], "db", 1, "silent"))))
    silent.settimeout(60)
    scene.register(servers[0], "web", 1, upstreams=[
        {"DestinationName": "db", "LocalBindPort": port, "Config": {"connect_timeout_ms": 120_000}}])
    scene.proxy(servers, "-sidecar-for", "web").says("offering")

    def reaches_new_instance():
        with socket.create_connection(("127.0.0.1", port), timeout=1) as probe:
            return exchange(probe) == "db"

    with mesh.connect(port) as waiting, silent.accept()[0] as hanging:
        servers[0].put("/v1/agent/service/deregister/silent")
        scene.service(servers, "db")
        eventually(reaches_new_instance, ignoring=OSError)
        silent.close()
        hanging.close()
        assert exchange(waiting) == "db"


def test_settings_without_effect_are_named_by_the_commands_and_by_the_proxy(scene, make_consul, tmp_path):
    servers, service, entry = make_consul().servers, tmp_path / "web.hcl", tmp_path / "entry.hcl"
    service.write_text(SERVICE.replace("PORT", str(scene.port())))
    entry.write_text('Kind = "service-defaults"\nName = "web"\nProtocol = "http"\n')
    of_service, address = f"{IDLE}envoy_prometheus_bind_addr, limits", f"-http-addr={servers[0].consul_listen}"
    assert of_service in run_witan("consul", "services", "register", address, service, code=0).stderr
    assert f"{IDLE}Protocol" in run_witan("consul", "config", "write", address, entry, code=0).stderr
    scene.proxy(servers, "-sidecar-for", "web").says(of_service).says(f"service-defaults web {IDLE}Protocol")

    defaults = tmp_path / "defaults.hcl"
    defaults.write_text('config_entries { bootstrap = [{ kind = "proxy-defaults", name = "global", '
                        'config = { local_request_timeout_ms = 5, max_inbound_connections = 9 } }] }')
    checked = run_witan("check", "consul", "agent", "-server", "-bootstrap", "-bind=127.0.0.1",
                        f"-data-dir={tmp_path}/data", f"-config-file={service}", f"-config-file={defaults}").stdout
    assert of_service in checked and f"{IDLE}local_request_timeout_ms\n" in checked
    assert "no xDS" in run_witan("consul", "connect", "envoy", "-sidecar-for", "web", code=1).stderr
