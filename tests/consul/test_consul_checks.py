"""Health checks that the members run against real targets: HTTP, TCP, gRPC, scripts and TTLs."""

import concurrent.futures
import contextlib
import itertools
import json
import pathlib
import socket
import subprocess
import time
import types

import grpc
import pytest

import consul_server
import harness
from scenes.probed_servers import checks, register, result, web_server
from waiting import eventually


def make_certificate(directory):
    made = types.SimpleNamespace(path=directory / "certificate.pem", key=directory / "key.pem")
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes",
         "-subj", "/CN=test", "-addext", "subjectAltName=DNS:web.test", "-keyout", made.key, "-out", made.path],
        check=True, capture_output=True)
    return made


@pytest.fixture(scope="module")
def certificate(tmp_path_factory):
    return make_certificate(tmp_path_factory.mktemp("certificate"))


@pytest.fixture(scope="module")
def server(tmp_path_factory, certificate):
    members = consul_server.cluster(1, tmp_path_factory.mktemp("checks"))
    members.options.env["SSL_CERT_FILE"] = str(certificate.path)
    with members:
        yield members[0]


@pytest.fixture
def web():
    with web_server() as running:
        yield running


@pytest.fixture
def silent():
    """An address that accepts connections and sends nothing."""
    with socket.create_server(("127.0.0.1", 0), backlog=1024) as listener:
        yield "127.0.0.1:%d" % listener.getsockname()[1]


def expect(server, *rows, source="127.0.0.1"):
    """Runs each probe once. A row has the fields of a check, the status, and a part of the output."""
    names = [f"{time.monotonic_ns()}-{number}" for number in range(len(rows))]
    for name, row in zip(names, rows):
        register(server, name, source, **row[0])
    for name, (fields, status, text) in zip(names, rows):
        found, output = result(server, name)
        assert found == status and text in output and len(output) <= 4096, (fields, found, output)


def test_http_status_decides(server, web):
    url = f"http://{web.address}"
    echo = {"HTTP": f"{url}/echo", "Method": "POST", "Body": "hi", "Header": {"A": ["1", "2"], "host": ["h"]}}
    expect(
        server,
        ({"HTTP": f"{url}/200"}, "passing", f"HTTP GET {url}/200: 200 Text Output: body"),
        ({"HTTP": f"{url}/429"}, "warning", "429 Text"),
        ({"HTTP": f"{url}/500"}, "critical", "500 Text"),
        ({"HTTP": f"{url}/chunked"}, "passing", "Output: abc"),
        ({"HTTP": f"{url}/untidy"}, "passing", "Output: ok"),
        ({"HTTP": f"{url}/binary"}, "passing", "Output: \ufffd"),
        ({"HTTP": f"{url}/moved"}, "passing", "200 Text"),
        ({"HTTP": f"{url}/moved", "DisableRedirects": True}, "critical", "302 Found"),
        (echo, "passing", "POST h ['1', '2'] Consul Health Check hi"))


def test_definition_cannot_inject_headers(server, web):
    url = f"http://{web.address}/"
    expect(
        server,
        ({"HTTP": url, "Header": {"A": ["b\r\nC: d"]}}, "critical", "invalid header"),
        ({"HTTP": url, "Header": {"A" * 20000: [""] * 9000}}, "critical", "too many headers"),
        ({"HTTP": url, "Method": "GET / HTTP/1.1\r\nA:"}, "critical", "invalid method"),
        ({"HTTP": url + " HTTP/1.1\r\nA:"}, "critical", "invalid control character"))
    assert web.requests == []


def test_tcp_connects(server, web):
    closed = harness.Port()
    expect(
        server,
        ({"TCP": web.address}, "passing", f"TCP connect {web.address}: Success"),
        ({"TCP": f":{web.server_port}"}, "passing", "Success"),
        ({"TCP": closed.address}, "critical", f"dial tcp {closed.address}: connect: connection refused"),
        ({"TCP": "no-port"}, "critical", "port is missing"))
    closed.release()


def test_tls_verifies_name_and_issuer(server, certificate, tmp_path):
    named = {"TLSServerName": "web.test"}
    with web_server(certificate=certificate) as trusted, web_server(certificate=make_certificate(tmp_path)) as other:
        tcp = {"TCP": trusted.address, "TCPUseTLS": True}
        expect(
            server,
            ({"HTTP": f"https://{trusted.address}"} | named, "passing", "Output: body"),
            ({"HTTP": f"https://{trusted.address}"}, "critical", "not valid for 127.0.0.1"),
            ({"HTTP": f"https://{other.address}"} | named, "critical", "self-signed"),
            ({"HTTP": f"https://{other.address}", "TLSSkipVerify": True}, "passing", "Output: body"),
            (tcp | named, "passing", "Success"),
            (tcp, "critical", "not valid"),
            (tcp | {"TLSServerName": "a\0b"}, "critical", "invalid host name"))


def test_certificates_are_judged_as_in_go(tmp_path):
    def issue(name, extension, issuer=None):
        made = types.SimpleNamespace(path=tmp_path / f"{name}.pem", key=tmp_path / f"{name}.key")
        signer = ["-CA", issuer.path, "-CAkey", issuer.key] if issuer else []
        subprocess.run(
            ["openssl", "req", "-x509", "-config", "/dev/null", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
             "-nodes", "-subj", f"/CN={name}", "-addext", extension, "-keyout", made.key, "-out", made.path, *signer],
            check=True, capture_output=True)
        return made

    authority = "basicConstraints=critical,CA:TRUE"
    middle = issue("middle", authority, issue("root", authority))
    named = issue("leaf", "subjectAltName=DNS:a.test,DNS:*.b.test,IP:127.0.0.1", middle)
    common_name = issue("a.test", "keyUsage=digitalSignature", middle)
    members = consul_server.cluster(1, tmp_path)
    members.options.env["SSL_CERT_FILE"] = str(middle.path)
    with members, web_server(certificate=named) as web, web_server(certificate=common_name) as old:
        def row(target, name, status):
            fields = {"HTTP": f"https://{target.address}", "TLSServerName": name}
            return fields, status, "mismatch" if status == "critical" else "200"

        expect(
            members[0],
            *(row(web, name, "passing") for name in ("", "A.test", "a.test.", "x_y.b.test")),
            *(row(web, name, "critical") for name in (".test", "b.test", ".b.test", "x.y.b.test", "leaf", "127.0.0.2")),
            row(old, "a.test", "critical"))


def test_grpc_passes_only_while_serving(server, certificate):
    def health(request, context):
        states = {b"": b"\x08\x01", b"\n\4sick": b"\x08\x02"}
        return states.get(request) or context.abort(grpc.StatusCode.NOT_FOUND, "no")

    methods = {"Check": grpc.unary_unary_rpc_method_handler(health)}
    target = grpc.server(concurrent.futures.ThreadPoolExecutor(2),
                         [grpc.method_handlers_generic_handler("grpc.health.v1.Health", methods)])
    credentials = grpc.ssl_server_credentials([(certificate.key.read_bytes(), certificate.path.read_bytes())])
    plain = "127.0.0.1:%d" % target.add_insecure_port("127.0.0.1:0")
    secure = "127.0.0.1:%d" % target.add_secure_port("127.0.0.1:0", credentials)
    target.start()
    try:
        expect(
            server,
            ({"GRPC": plain}, "passing", f"gRPC check {plain}: success"),
            ({"GRPC": f"{plain}/sick"}, "critical", "NOT_SERVING"),
            ({"GRPC": f"{plain}/unknown"}, "critical", "desc = no"),
            ({"GRPC": secure, "GRPCUseTLS": True, "TLSServerName": "web.test"}, "passing", "success"),
            ({"GRPC": secure, "GRPCUseTLS": True}, "critical", "not valid"))
    finally:
        target.stop(None)


def test_hostile_targets_cost_bounded_time(server, web, silent):
    url = f"http://{web.address}"
    short, patient = {"Timeout": "200ms"}, {"Timeout": "1h"}
    expect(
        server,
        ({"HTTP": f"http://{silent}"} | short, "critical", "timeout"),
        ({"HTTP": f"https://{silent}"} | short, "critical", "timeout"),
        ({"GRPC": silent} | short, "critical", "timeout"),
        ({"GRPC": web.address} | patient, "critical", "too large"),
        ({"HTTP": f"{url}/closed"} | patient, "critical", "by peer"),
        ({"HTTP": f"{url}/circle"} | patient, "critical", "stopped after 10 redirects"),
        ({"HTTP": f"{url}/endless-body"} | patient, "passing", "x" * 4000),
        ({"HTTP": f"{url}/endless-chunk-header"} | patient, "passing", "200 OK"),
        ({"HTTP": f"{url}/endless-header"} | patient, "critical", "too large"),
        ({"HTTP": f"{url}/endless-interim"} | patient, "critical", "too large"))
    assert web.requests.count("/circle") == 11


def test_localhost_means_the_caller(server):
    with web_server("127.0.0.7") as web:
        probes = [{"HTTP": f"http://localhost:{web.server_port}"}, {"TCP": f"127.0.0.1:{web.server_port}"}]
        expect(server, *((probe, "passing", "") for probe in probes), source="127.0.0.7")
        expect(server, *((probe, "critical", "127.0.0.8") for probe in probes), source="127.0.0.8")


def test_script_of_a_client_never_runs(server, web, tmp_path):
    command = ["/usr/bin/touch", str(tmp_path / "ran")]
    script = {"Name": "script", "Args": command, "Interval": "1s"}
    for kind, body in (("check", script), ("service", {"Name": "s", "Check": script})):
        assert "Scripts are disabled" in server.call("PUT", f"/v1/agent/{kind}/register", body).text
    definition = {"Name": "catalog", "Definition": {"ScriptArgs": command, "Interval": "1s"}}
    server.call("PUT", "/v1/catalog/register", {"Node": "n1", "Address": "127.0.0.1", "Check": definition})
    value = {"kind": "script", "target": " ".join(command), "args": command, "command": command}
    assert harness.etcdctl(server.endpoint, "put", "/witan/checks/n1/key", json.dumps(value)).code == 0
    # The second probe of a later check comes after the first probe of all earlier checks.
    register(server, "later", HTTP=f"http://{web.address}", Interval="1s")
    eventually(lambda: len(web.requests) >= 2)
    server.put("/v1/agent/check/deregister/later")
    assert checks(server)["key"]["Output"] == "" and not (tmp_path / "ran").exists()


def process_state(pid):
    with contextlib.suppress(OSError):
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]


def shell(name, text, **fields):
    return {"name": name, "args": ["sh", "-c", text], "interval": "1h"} | fields


def member_with(directory, definitions):
    (directory / "definitions.json").write_text(json.dumps(definitions))
    return consul_server.cluster(1, directory, "--consul-definitions", str(directory / "definitions.json"))


def test_scripts_of_the_configuration_run_and_leave_no_process(tmp_path):
    definitions = {
        "service": {"name": "a", "check": shell("a", "echo out; echo error >&2")},
        "services": [{"name": "b", "checks": [shell("b", "echo $$; exit 1")]}],
        "check": shell("signal", "echo before; kill -HUP $$"),
        "checks": [
            shell("two", "echo two; exit 2", service_id="a"),
            shell("descriptors", "ls /proc/$$/fd; true"),
            shell("much", "yes | head -c 200000"),
            shell("hangs", f"sleep 60 & echo $$ $! > {tmp_path}/pids; yes", timeout="2s"),
            shell("missing", "", args=["/no/program"])]}
    with member_with(tmp_path, definitions) as (member,):
        assert result(member, "service:a") == ("passing", "out\nerror\n")
        status, finished = result(member, "service:b")
        assert status == "warning"
        assert result(member, "two") == ("critical", "two\n")
        assert result(member, "signal") == ("critical", "before\n")
        assert result(member, "descriptors") == ("passing", "0\n1\n2\n")
        assert result(member, "much") == ("passing", "y\n" * 2048)
        assert result(member, "missing") == ("critical", "cannot run /no/program: No such file or directory")
        assert result(member, "hangs") == ("critical", "Timed out (2s) running check")
        child, grandchild = (tmp_path / "pids").read_text().split()
        eventually(lambda: not process_state(child) and not process_state(int(finished)))
        eventually(lambda: process_state(grandchild) in (None, "Z"))


def test_scripts_and_their_children_end_with_a_killed_member(tmp_path):
    pids = tmp_path / "pids"
    script = shell("hangs", f"trap '' HUP TERM IO; sleep 600 & echo $$ $! > {pids}; wait", timeout="1h")
    with member_with(tmp_path, {"check": script}) as (member,):
        started = eventually(lambda: pids.exists() and pids.read_text().split())
        checks(member)  # the loop that answers has also finished the start of the script
        member.kill()
        eventually(lambda: all(process_state(pid) in (None, "Z") for pid in started))


def test_health_stays_true_at_the_quota_also_after_a_restart(tmp_path, web):
    with consul_server.cluster(1, tmp_path, "--memory-quota", "2MiB") as (member,):
        register(member, "probed", HTTP=f"http://user:secret@{web.address}", Interval="1s")
        assert result(member, "probed")[0] == "passing"
        session = member.put("/v1/session/create", {"Checks": ["probed"]}).json["ID"]
        assert member.put(f"/v1/kv/lock?acquire={session}").json
        numbers = itertools.count()
        eventually(lambda: "quota" in member.call("PUT", f"/v1/kv/fill/{next(numbers)}", ["x" * 400_000]).text)
        web.status = lambda: 503
        eventually(lambda: "Session" not in member.get("/v1/kv/lock").json[0])
        assert member.output.wait_for('"probed" on node "n1" is now critical, was passing: HTTP status 503', 30)
        assert "secret" not in member.output.text()
        member.kill()
        web.status = lambda: 200
        member.start().wait_ready()
        eventually(lambda: checks(member)["probed"]["Status"] == "passing")
        assert "quota" in member.call("PUT", "/v1/kv/more", ["x"]).text


@pytest.mark.parametrize("definitions, text", [({"servces": []}, "servces"), ({"check": {"ttl": "1s"}}, "check name")])
def test_invalid_definitions_stop_the_start(tmp_path, definitions, text):
    member = member_with(tmp_path, definitions)[0]
    try:
        assert member.start().wait_exit() != 0 and text in member.output.text()
    finally:
        member.dispose()


@pytest.mark.threads
def test_member_stops_cleanly_while_probes_run(tmp_path, web, silent):
    pid = tmp_path / "pid"
    with member_with(tmp_path, {"check": shell("hangs", f"echo $$ > {pid}; sleep 60")}) as (member,):
        for scheme in ("http", "https"):
            register(member, scheme, HTTP=f"{scheme}://{silent}")
        expect(member, *[({"HTTP": f"http://localhost:{web.server_port}/moved"}, "passing", "body")] * 8)
        script = int(eventually(lambda: pid.exists() and pid.read_text()))
        member.stop()
        assert member.process.returncode == 0
        eventually(lambda: process_state(script) in (None, "Z"))


def test_ttl_expires_without_a_report(server):
    server.put("/v1/agent/check/register", {"Name": "ttl", "TTL": "1s"})
    start = time.monotonic()
    server.put("/v1/agent/check/pass/ttl?note=fine")
    eventually(lambda: checks(server)["ttl"]["Status"] == "critical")
    assert time.monotonic() - start >= 1
    assert result(server, "ttl")[1] == "TTL expired (last output before timeout follows): fine"


@pytest.mark.long
def test_status_changes_only_at_the_thresholds(server, web):
    answers, before = [200, 200, 500, 500, 500], []

    def status():
        before.append(checks(server)["streak"]["Status"])
        return answers.pop(0) if answers else 500

    web.status = status
    register(server, "streak", HTTP=f"http://{web.address}", Interval="1s", SuccessBeforePassing=2,
             FailuresBeforeWarning=2, FailuresBeforeCritical=3)
    eventually(lambda: len(before) >= 6)
    server.put("/v1/agent/check/deregister/streak")
    assert before[:6] == ["critical", "critical", "passing", "passing", "warning", "critical"]


def test_only_a_critical_service_is_deregistered(server, web):
    start = time.monotonic()
    for status in (200, 429, 500):
        check = {"HTTP": f"http://{web.address}/{status}", "Interval": "1h", "Status": "passing",
                 "DeregisterCriticalServiceAfter": "1s"}
        server.put("/v1/agent/service/register", {"Name": f"s{status}", "Check": check})
    eventually(lambda: "service:s500" not in checks(server))
    assert time.monotonic() - start >= 1
    assert set(server.get("/v1/agent/services").json) == {"s200", "s429"}


class ServerWithFewDescriptors(consul_server.ConsulServer):
    def argv(self):
        return ["/usr/bin/prlimit", "--nofile=256", *super().argv()]

    def descriptors(self):
        return len(list(pathlib.Path(f"/proc/{self.pid}/fd").iterdir()))


@pytest.mark.long
def test_probes_leave_descriptors_to_the_log_and_to_clients(tmp_path, web, silent):
    with harness.Cluster("witan", 1, tmp_path, server_class=ServerWithFewDescriptors) as (member,):
        register(member, "fine", HTTP=f"http://{web.address}", Interval="1s")
        assert result(member, "fine")[0] == "passing"
        before, idle = checks(member)["fine"], member.descriptors()
        with contextlib.ExitStack() as clients:
            def probe_was_refused():
                for _ in range(max(1, 192 - member.descriptors())):
                    clients.enter_context(socket.create_connection(("127.0.0.1", member.consul_port.number)))
                return member.output.wait_for("cannot start probes", 1)

            eventually(probe_was_refused)
        probes = len(web.requests)
        eventually(lambda: len(web.requests) > probes)
        assert checks(member)["fine"] == before

        for number in range(300):
            register(member, f"hangs-{number}", HTTP=f"http://{silent}", Timeout="1s")

        def all_have_timed_out():
            assert member.descriptors() < idle + 64 + 10
            return sum("timeout" in check["Output"] for check in checks(member).values()) == 300

        eventually(all_have_timed_out)
        assert checks(member)["fine"] == before


@pytest.mark.long
def test_checks_move_when_their_member_is_killed(tmp_path):
    def probes_of(member):
        lines = consul_server.call(member.endpoint, "GET", "/metrics").text.splitlines()
        return next(float(line.split()[1]) for line in lines if line.startswith("witan_registry_probes"))

    def statuses(member):
        return {check["Status"] for check in member.get("/v1/health/node/127.0.0.7?stale").json}

    with consul_server.cluster(3, tmp_path) as members, web_server("127.0.0.7") as web:
        for number in range(24):
            register(members[0], f"c{number}", "127.0.0.7", HTTP=f"http://{web.address}", Interval="1s")
        eventually(lambda: all(shares := [probes_of(member) for member in members]) and sum(shares) == 24)
        eventually(lambda: all(statuses(member) == {"passing"} for member in members))
        consul_server.leader_of(members).kill()
        web.status = lambda: 429
        survivors = [member for member in members if member.running()]
        eventually(lambda: statuses(survivors[0]) == {"warning"}, 40)
        eventually(lambda: sum(map(probes_of, survivors)) == 24)
