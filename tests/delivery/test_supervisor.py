"""The server reports its state to a supervisor, as systemd's Type=notify expects."""

import json
import signal
import socket
import uuid

import pytest

import harness
from waiting import eventually


def listen(address):
    supervisor = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    supervisor.bind("\0" + address[1:] if address.startswith("@") else address)
    supervisor.settimeout(harness.READY_TIMEOUT_S)
    return supervisor


def receive(supervisor):
    return dict(line.split("=", 1) for line in supervisor.recv(4096).decode().splitlines())


@pytest.mark.parametrize("abstract", [False, True])
@pytest.mark.parametrize("command", ["serve", "zookeeper", "consul"])
def test_ready_follows_the_listeners_and_stopping_the_signal(command, abstract, tmp_path_factory):
    top, port = tmp_path_factory.mktemp("n"), harness.Port()
    (top / "zoo.cfg").write_text(f"dataDir={top}\nclientPort={port.number}\nclientPortAddress=127.0.0.1\n")
    others_off = [f"--{api}-listen=off" for api in ("peer", "zookeeper", "consul", "dns")]
    words = {
        "serve": [f"--data-dir={top}/data", f"--etcd-listen={port.address}", *others_off],
        "zookeeper": [top / "zoo.cfg"],
        "consul": ["agent", "-dev", f"-http-port={port.number}", "-dns-port=-1"],
    }[command]
    address = f"@{uuid.uuid4()}" if abstract else f"{top}/notify"
    argv, env = [harness.require_witan(), command, *words], {"NOTIFY_SOCKET": address, "TMPDIR": str(top)}
    with listen(address) as supervisor, harness.RunningProcess(argv, env=env) as server:
        assert receive(supervisor)["READY"] == "1"
        socket.create_connection(("127.0.0.1", port.number)).close()
        assert server.interrupt() == 0
        while "STOPPING" not in (state := receive(supervisor)):
            pass
        assert state["STOPPING"] == "1"


def test_reload_of_the_unit_does_not_end_a_member_without_definitions(make_cluster):
    address = f"@{uuid.uuid4()}"
    member = make_cluster(start=False)[0]
    member.environment = lambda: {"NOTIFY_SOCKET": address}
    with listen(address):
        member.start().wait_ready().process.send_signal(signal.SIGHUP)
        assert member.output.wait_for("reloaded", harness.READY_TIMEOUT_S)
        assert member.running()


def test_first_member_of_three_is_ready_without_a_quorum(make_cluster):
    address = f"@{uuid.uuid4()}"
    members = make_cluster(3, start=False, heartbeat_ms=50, election_ms=300)
    members[0].environment = lambda: {"NOTIFY_SOCKET": address}
    with listen(address) as supervisor:
        members[0].start()
        assert receive(supervisor) == {"READY": "1", "STATUS": "waiting for a leader"}
        members[1].start()
        assert members[0].endpoint in receive(supervisor)["STATUS"]


@pytest.mark.parametrize("address", ["relative", "/" + "long" * 50, "/no/such/socket"])
def test_unusable_socket_is_a_warning_and_scripts_do_not_inherit_it(address, make_consul, tmp_path, monkeypatch):
    check = {"name": "env", "args": ["/bin/sh", "-c", "printf %s ${NOTIFY_SOCKET-unset}"], "interval": "1s"}
    (tmp_path / "check.json").write_text(json.dumps({"check": check}))
    monkeypatch.setenv("NOTIFY_SOCKET", address)
    server = make_consul(1, f"--consul-definitions={tmp_path}/check.json")[0]
    assert server.output.wait_for(f"NOTIFY_SOCKET={address}", harness.READY_TIMEOUT_S)
    assert eventually(lambda: server.get("/v1/agent/checks").json.get("env", {}).get("Output")) == "unset"
