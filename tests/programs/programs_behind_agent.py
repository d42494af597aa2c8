"""The jobs of the programs that use Consul's API through an agent on their machine."""

import json
import re
import time

from connected_program import Program, fetch
from foreign import conda_forge, maven
from programs_of_zookeeper import HERE, JAVA

VAULT = "2.0.1"
VAULT_PORTS = (8200, 8210)
VAULT_NODE = """
disable_mlock = true
api_addr = "http://127.0.0.1:{port}"
listener "tcp" {{
  address     = "127.0.0.1:{port}"
  tls_disable = true
}}
"""
SOON_S = 25  # Spring's default waits 55 s at each prefix


class BehindAgent(Program):
    def start_agent(self):
        self.spawn("agent", self.settings[0])
        self.until(lambda: json.loads(fetch("http://127.0.0.1:8500/v1/status/leader")))

    def healthy_ports(self, service, query=""):
        """Asks with the agent's token, because the right to register a service does not include its lookup."""
        token = re.search(r'(?m)^token = "(.*)"$', (self.folder / "app.context").read_text())[1]
        url = f"http://127.0.0.1:8500/v1/health/service/{service}?passing{query}"
        entries = json.loads(fetch(url, headers={"X-Consul-Token": token}))
        return [entry["Service"]["Port"] for entry in entries]


class Vault(BehindAgent):
    title = "Vault"
    session_s = 30  # a session of Consul lasts up to twice its TTL of 15 s
    keys = None  # the answer of `sys/init`

    def install(self):
        self.program = conda_forge.installed("vault", VAULT) / "bin/vault"
        self.ports = list(VAULT_PORTS)
        for port in self.ports:
            (self.folder / f"{port}.hcl").write_text(self.settings[1] + VAULT_NODE.format(port=port))

    def ask(self, port, path, **body):
        token = {"X-Vault-Token": self.keys["root_token"]} if self.keys else {}
        answer = fetch(f"http://127.0.0.1:{port}/v1/{path}", json.dumps(body).encode() if body else None, token)
        return json.loads(answer or "{}")

    def start(self):
        is_first_start = self.keys is None
        self.start_agent()
        for port in self.ports:
            self.spawn(f"vault{port}", f"{self.program} server -config={port}.hcl")
            self.until(lambda port=port: self.ask(port, "sys/seal-status"))
            self.keys = self.keys or self.ask(port, "sys/init", secret_shares=1, secret_threshold=1)
            self.ask(port, "sys/unseal", key=self.keys["keys"][0])
        if is_first_start:
            self.until(lambda: [self.ask(self.active(), "sys/mounts/secret", type="kv")])

    def active(self):
        return self.until(lambda: [port for port in self.ports if self.ask(port, "sys/leader")["is_self"]])[0]

    def work(self, number):
        """The last node is usually the standby, which forwards requests to the active node."""
        path = f"secret/round{number}"
        self.until(lambda: [self.ask(self.ports[-1], path, value=path)])
        self.until(lambda: all(self.ask(port, path)["data"] == {"value": path} for port in self.ports))
        self.until(lambda: self.healthy_ports("vault", "&tag=active") == [self.active()])
        self.rounds = number + 1

    def held(self):
        port = self.active()
        return port, self.until(lambda: self.ask(port, "sys/leader"))["active_time"]

    def finish(self):
        old = self.active()
        self.kill(f"vault{old}")
        self.ports.remove(old)
        assert self.ask(self.active(), "secret/round0")["data"] == {"value": "secret/round0"}
        self.work(self.rounds)


class Spring(BehindAgent):
    title = "Spring Cloud Consul"

    def install(self):
        self.classes = maven.compiled(HERE / "spring", self.folder / "classes")
        (self.folder / "application.properties").write_text(self.settings[1])

    def start(self):
        self.start_agent()
        self.spawn("orders", f"{JAVA} -cp '{self.classes}' orders.Orders")
        self.until(lambda: "Started Orders" in self.log("orders"))

    def work(self, number):
        port = 5000 + number
        self.operator.retry(f"witan consul services register -name db -address 10.9.0.99 -port {port}")
        self.until(lambda: port in json.loads(fetch("http://127.0.0.1:8080/db")))
        self.until(lambda: self.healthy_ports("orders") == [8080])
        # The watch waits at one prefix at a time, so one of these changes concerns another prefix.
        for prefix, name in (("orders", "own"), ("application", "shared")):
            self.operator.retry(f"witan consul kv put config/{prefix}/{name} round{number}")
            written = time.monotonic()
            self.until(lambda name=name: fetch(f"http://127.0.0.1:8080/settings/{name}") == f"round{number}")
            delay_s = time.monotonic() - written
            print(f"a setting arrived after {delay_s:.0f} s; ", end="")
            assert delay_s < SOON_S
