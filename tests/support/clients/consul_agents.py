"""Servers and client agents that `consul agent` starts from one configuration, for the real Consul and for Witan."""

import contextlib
import json
import pathlib
import subprocess

import harness
from consul_server import call
from waiting import eventually


def witan_as_consul():
    return pathlib.Path(harness.require_witan()).with_name("consul")


class Agent(harness.Server):
    """One process on loopback. `peer_port` is the port for joins, and `client_port` the port for Consul's RPC."""

    kind = "consul"

    def __init__(self, program, name, directory, **settings):
        super().__init__(name, pathlib.Path(directory) / name)
        self.program, self.settings = program, settings
        self.consul_port, self.dns_port = harness.Port(), harness.Port()
        self.consul_listen = self.consul_port.address

    def argv(self):
        ports = {"http": self.consul_port.number, "dns": self.dns_port.number, "serf_lan": self.peer_port.number,
                 "server": self.client_port.number, "serf_wan": -1}
        config = {"node_name": self.name, "data_dir": str(self.data_dir), "bind_addr": "127.0.0.1",
                  "client_addr": "127.0.0.1", "ports": ports, "disable_update_check": True, "retry_interval": "1s",
                  "performance": {"raft_multiplier": 1}}
        (self.directory / "config.json").write_text(json.dumps(config | self.settings))
        return [str(self.program), "agent", f"-config-file={self.directory}/config.json"]

    def call(self, *arguments, **named):
        return call(self.consul_listen, *arguments, **named)

    def get(self, path):
        return self.call("GET", path)

    def put(self, path, body=None):
        response = self.call("PUT", path, body)
        assert response.status == 200, (response.status, response.body)
        return response

    def is_registered(self):
        """True if the catalog has the node of this process, with a passing serfHealth."""
        assert self.running(), self.log_tail()
        try:
            response = self.get(f"/v1/health/node/{self.name}")
        except OSError:
            return False
        checks = response.json if response.status == 200 else []
        return any((check["CheckID"], check["Status"]) == ("serfHealth", "passing") for check in checks)

    def wait_ready(self, timeout_s=60):
        eventually(self.is_registered, timeout_s)
        return self

    def dispose(self):
        super().dispose()
        self.consul_port.release()
        self.dns_port.release()


class WitanAgent(Agent):
    """`witan agent`, which reaches the members at their ports for etcd clients."""

    kind = "witan agent"

    def __init__(self, name, directory, endpoints):
        super().__init__(harness.require_witan(), name, directory)
        self.endpoints = endpoints

    def argv(self):
        return [self.program, "agent", "--name", self.name, "--data-dir", str(self.data_dir), "--endpoints",
                self.endpoints, "--consul-listen", self.consul_listen, "--dns-listen", self.dns_port.address]


class Datacenter(contextlib.ExitStack):
    """The servers s1, s2 …, and client agents. Entering starts the servers, and leaving ends all processes."""

    def __init__(self, program, directory, size=1, **settings):
        super().__init__()
        self.program, self.directory, self.settings = program, directory, settings
        self.servers = [self.own(Agent(program, f"s{i + 1}", directory, server=True, bootstrap_expect=size, **settings))
                        for i in range(size)]
        self.joins = [server.peer_port.address for server in self.servers]
        for server in self.servers if size > 1 else ():
            server.settings["retry_join"] = self.joins

    def __enter__(self):
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(self.close)
            for server in [server.start() for server in self.servers]:
                server.wait_ready()
            on_failure.pop_all()
        return self

    def own(self, process):
        self.callback(process.dispose)
        return process

    def client(self, name):
        """Starts a client agent, and waits until the catalog has its node."""
        agent = Agent(self.program, name, self.directory, retry_join=self.joins, **self.settings)
        return self.own(agent).start().wait_ready()


def dig(agent, name, kind):
    """Asks over TCP. Returns the status, and the sorted records of each section and type: "ANSWER SRV"."""
    command = ["dig", "-r", "@127.0.0.1", "-p", str(agent.dns_port.number), "+tcp", "+tries=1", "+time=10", "+noall",
               "+comments", "+answer", "+additional", "-q", name, "-t", kind]
    found, section = {"status": "no answer"}, ""
    for line in subprocess.run(command, capture_output=True, text=True, timeout=30, check=False).stdout.splitlines():
        if "status: " in line:
            found["status"] = line.split("status: ")[1].split(",")[0]
        elif line.endswith(" SECTION:"):
            section = line.split()[1]
        elif line and not line.startswith(";"):
            key = f"{section} {line.split()[3]}"
            found[key] = sorted({*found.get(key, []), " ".join(line.split())})
    return found
