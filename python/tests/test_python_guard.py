"""Real callers outlive a wrong registry: through the library, a followed file, and an agent's DNS and HTTP."""

import collections
import contextlib
import http.server
import json
import shutil
import signal
import threading
import time

import pytest

import harness
import witan
from clients import client_agents, consul_agents
from clients.commands import run_witan
from consul_server import call
from waiting import eventually

LIMIT_S = 20


class GuardingAgent(client_agents.Agent):
    def argv(self):
        return [*super().argv(), "--guard-services", "w*", "--guard-limit", f"{LIMIT_S}s"]


class Web(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response_only(204)
        self.end_headers()


class Site:
    """A member, six agents with a web server each, and four callers."""

    def __init__(self, stack, directory):
        self.stack, self.backup, file = stack, directory / "backup", directory / "web.json"
        self.member = stack.enter_context(harness.Cluster("witan", 1, directory / "cluster"))[0]
        at = self.member.endpoint
        self.witan("put", "/witan/services/web/gone/long-ago", '{"address": "127.0.0.1", "port": 1}')
        self.witan("backup", self.backup)
        self.witan("delete", "/witan/services/web/gone/long-ago")
        self.agents = [self.run(client_agents.Agent(f"a{i}", directory / f"a{i}", at)) for i in range(6)]
        self.servers = [self.web_server() for _ in self.agents]
        for agent, server in zip(self.agents, self.servers, strict=True):
            threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
            stack.callback(server.shutdown)
            agent.put("/v1/agent/service/register", {"Name": "web", "Address": "127.0.0.1", "Port": server.server_port})

        self.own = own = self.run(GuardingAgent("own", directory / "own", at))
        client = stack.enter_context(witan.Client(at))
        self.unguarded = client.service("web")
        self.guarded = client.service("web", guard=witan.ServiceGuard(limit=LIMIT_S))
        follow = ["services", "web", "--follow", file, "--guard-limit", f"{LIMIT_S}s", "--endpoints", at]
        stack.enter_context(harness.RunningProcess([harness.require_witan(), *follow])).line(60)
        self.callers = {
            "library": lambda: usable(self.guarded),
            "file": lambda: {each["port"] for each in json.loads(file.read_text())["instances"]},
            "http": lambda: {each["Service"]["Port"] for each in own.get("/v1/health/service/web?passing&stale").json},
            "dns": lambda: {
                int(record.split()[-2])
                for record in consul_agents.dig(own, "web.service.consul", "SRV").get("ANSWER SRV", [])
            },
        }
        self.ports = {server.server_port for server in self.servers}
        eventually(lambda: self.all_see(self.ports))

    def web_server(self):
        """The port stays reserved after the server's end. Else a caller could get it as its source, and call itself."""
        port = harness.Port()
        self.stack.callback(port.release)
        return self.stack.enter_context(http.server.HTTPServer(("127.0.0.1", port.number), Web))

    def run(self, process):
        self.stack.callback(process.dispose)
        return process.start().wait_ready()

    def witan(self, *words):
        run_witan(*words, endpoints=self.member.endpoint, code=0)

    def all_see(self, ports):
        return all(find() - {1} == ports for find in self.callers.values())

    def serve_until(self, condition):
        """Each caller looks the service up once for each request, and tries one instance after the other."""

        def answers(port):
            with contextlib.suppress(ConnectionError):
                return port != 1 and call(f"127.0.0.1:{port}", "GET", "/").status == 204

        def request():
            for name, find in self.callers.items():
                assert any(map(answers, find())), f"a request through {name} has failed"
            return condition()

        eventually(request, 90, pause_s=0.1)

    def replace_data(self, backup):
        self.member.kill()
        shutil.rmtree(self.member.data_dir)
        self.serve_until(lambda: True)
        if backup:
            run_witan("restore", backup, "--end-sessions=false", "--", *self.member.argv()[1:], code=0)
        self.member.start()


def usable(service):
    return {each.port for each in service.instances if each.health != "critical"}


FAULTS = {
    "frozen agents": lambda site: None,
    "deleted keys": lambda site: site.witan("delete", "--prefix", "/witan/"),
    "empty cluster": lambda site: site.replace_data(None),
    "old backup": lambda site: site.replace_data(site.backup),
}


@pytest.mark.parametrize("fault", FAULTS)
def test_callers_fail_no_request_and_drop_a_dead_instance_after_the_limit(fault, tmp_path, caplog):
    with contextlib.ExitStack() as stack:
        site = Site(stack, tmp_path)
        # The agents also stand still during the other faults, because they would repair the registry within seconds.
        for agent in site.agents:
            harness.pause(agent.process)
        dead = site.servers[0]
        dead.shutdown()
        dead.server_close()
        begun = time.monotonic()
        FAULTS[fault](site)
        site.serve_until(lambda: not usable(site.unguarded) & site.ports and site.all_see(site.ports))
        site.serve_until(lambda: site.own.get("/v1/health/service/web?passing&stale").headers["X-Witan-Guarded"] == "6")
        assert len(site.guarded.condition.kept) == 6 and "so the guard keeps" in site.own.log_tail()

        for agent in site.agents[1:]:
            agent.process.send_signal(signal.SIGCONT)
        site.serve_until(lambda: site.all_see(site.ports - {dead.server_port}))
        assert time.monotonic() - begun > LIMIT_S and "so the guard keeps" in caplog.text


def test_deregistration_and_maintenance_of_all_instances_act_at_once(tmp_path):
    with contextlib.ExitStack() as stack:
        site = Site(stack, tmp_path)
        ways = ["service/deregister/web"] * 4 + ["service/maintenance/web?enable=true", "maintenance?enable=true"]
        for agent, way in zip(site.agents, ways, strict=True):
            agent.put("/v1/agent/" + way)
        eventually(lambda: site.all_see(set()), LIMIT_S / 2)


def test_exit_of_a_server_is_a_deregistration(client, script):
    web = client.service("web", guard=witan.ServiceGuard())
    server = script("me = session.register('web', witan.Instance('10.0.0.1', 80)); input()")
    eventually(lambda: web.instances)
    server.communicate("\n")
    eventually(lambda: not web.instances)


def test_caller_starts_from_its_cache_file_and_picks_by_weight_in_its_zone(client, session, tmp_path):
    file = tmp_path / "later" / "web.json"
    with contextlib.ExitStack() as stack:
        for port, zone, weight in ((1, "east", 1), (2, "east", 3), (3, "west", 9)):
            stack.enter_context(session.register("web", witan.Instance("10.0.0.1", port, zone), weight=weight))
        web = stack.enter_context(client.service("web", cache_file=file))
        eventually(lambda: str(file) in web.condition.cache_problem)
        file.parent.mkdir()
        eventually(lambda: web.condition == witan.ServiceCondition([], False, ""))

        nobody = harness.Port()
        stack.callback(nobody.release)
        alone = stack.enter_context(witan.Client(nobody.address))
        cached = alone.service("web", cache_file=file, zone="east", weighted=True, timeout=5)
        assert cached.condition.from_cache and cached.instances == web.instances
        assert collections.Counter(cached.pick().port for _ in range(400)) == pytest.approx({1: 100, 2: 300}, abs=4)
        with pytest.raises(witan.TimeoutError):
            alone.service("other", cache_file=file, timeout=0.1)
    with pytest.raises(witan.InvalidError):
        client.service("web", guard=witan.ServiceGuard(share_percent=100))
