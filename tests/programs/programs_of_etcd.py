"""The jobs of the programs that use etcd's API."""

import json
import re
import shlex

import yaml

from connected_program import PATIENCE_S, Program, fetch
from foreign import conda_forge, kube_apiserver, patroni_node
from waiting import eventually


class Kubernetes(Program):
    title = "kube-apiserver"

    def install(self):
        programs = conda_forge.installed("kubernetes-server", kube_apiserver.VERSION) / "bin"
        self.api = kube_apiserver.KubeApiServer(programs, self.folder)
        self.stack.callback(self.api.dispose)
        # With the default interval, each round would wait ten minutes for its compaction.
        self.api.store_flags = [*self.settings[0].split(), "--etcd-compaction-interval=5s"]

    def start(self):
        self.spawn("apiserver", shlex.join(self.api.argv()))

    def work(self, number):
        api, name = self.api, f"round-{number}"
        base = f"/api/v1/namespaces/{name}"
        self.until(api.is_ready)
        # The server has a connection for each resource, and each connection recovers at its own time.
        for path, fields in (("/api/v1/namespaces", {}), (f"{base}/configmaps", {"data": {"state": "new"}}),
                             (f"{base}/events", {"involvedObject": {"namespace": name}})):  # an event has a lease
            body = {"metadata": {"name": name}} | fields
            self.until(lambda path=path, body=body: api.ask("POST", path, body)[0] in (201, 409))
        path = f"{base}/configmaps/{name}"
        first = api.call("GET", path)
        api.call("PUT", path, first | {"data": {"state": "changed"}})
        assert api.ask("PUT", path, first)[0] == 409
        api.call("DELETE", f"{base}/events/{name}")
        self.until(lambda: self.cached_states() == ["changed"] * (number + 1), [AssertionError])
        old = f"witan get /registry/configmaps/{name}/{name} --keys --at {first['metadata']['resourceVersion']}"
        self.until(lambda: "compacted" in self.operator.run(old, None))
        assert not re.findall(r".*(?:PermissionDenied|permission denied).*", self.log("apiserver"))

    def cached_states(self):
        """The version 0 reads the server's cache, which a watch keeps current."""
        items = self.api.call("GET", "/api/v1/configmaps?resourceVersion=0")["items"]
        return [one["data"]["state"] for one in items if one["metadata"]["name"].startswith("round-")]


class PatroniPair(Program):
    title = "Patroni"
    session_s = 30
    owner = patroni_node.USER

    def install(self):
        default_times = {"bootstrap": {"dcs": {}, "initdb": ["no-sync"]}}
        settings = yaml.safe_load(self.settings[0]) | default_times
        self.nodes = [patroni_node.Patroni(name, self.folder, settings) for name in ("pg1", "pg2")]
        for node in self.nodes:
            self.stack.callback(node.dispose)

    def start(self):
        for node in self.nodes:
            variables = [f"{name}={value}" for name, value in node.environment().items()]
            node.process = self.spawn(node.name, shlex.join(["env", *variables, *node.argv()]))
            self.until(lambda node=node: fetch(f"http://{node.peer_port.address}/readiness") is not None)

    def primary(self):
        def find():
            name = self.operator.run("witan get /service/pg/leader", None)
            return [node for node in self.nodes
                    if node.name == name and fetch(f"http://{node.peer_port.address}/primary")
                    and not node.sql("select pg_is_in_recovery()")[0]]

        return self.until(find)[0]

    def work(self, number):
        """PostgreSQL also serves without the store for a while, so a new setting must pass through the store."""
        import psycopg2  # only `./dev accept` installs the module

        memory = f"{number + 5}MB"
        self.machine.retry(f"/usr/bin/patronictl -c pg1/patroni.yml edit-config --force --pg work_mem={memory}")
        self.until(lambda: all(node.sql("show work_mem") == (memory,) for node in self.nodes), [psycopg2.Error])
        self.primary().sql("create table if not exists entries (number serial); insert into entries default values")
        self.until(lambda: all(node.rows() == number + 1 for node in self.nodes), [psycopg2.Error])

    def held(self):
        return self.primary().timeline_and_start()

    def finish(self):
        old = self.primary()
        rows = old.rows()
        self.kill(old.name)
        old.kill()
        self.nodes.remove(old)
        new = self.primary()
        new.sql("insert into entries default values")
        assert new.rows() == rows + 1


class Etcdctl(Program):
    title = "etcdctl"
    events = ()  # which the watch must have printed

    def run(self, words, code=0):
        """The settings print a warning while a member is down, which is no output of etcdctl."""
        return self.machine.run(f"{{ {self.settings[0]}\n}} 2>> settings.log\n/usr/bin/etcdctl {words}", code)

    def start(self):
        self.spawn("watch", "/usr/bin/etcdctl watch --prefix /jobs/round- --rev 1", self.settings[0])

    def after_outage(self):
        """The watch ends if it reconnects before the members have found each other and elected a leader."""
        self.run("put /jobs/round-outage over")
        self.events += ("PUT",)
        watch = self.processes["watch"]
        eventually(lambda: "round-outage" in self.log("watch") or watch.poll() is not None, PATIENCE_S)
        if watch.poll() is not None:
            assert "watch was canceled (etcdserver: no leader)" in self.log("watch")
            self.restart()

    def work(self, number):
        key = f"/jobs/round-{number}"
        lease = self.run("lease grant 600").split()[1]
        self.run(f"put {key} new --lease {lease}")
        assert "TTL(600)" in self.run(f"lease keep-alive --once {lease}")
        assert "SUCCESS" in self.run(f"txn <<< 'value(\"{key}\") = \"new\"\n\nput {key} done --ignore-lease\n\n'")
        assert self.run(f"lock /jobs/lock /usr/bin/etcdctl get {key}").split()[-2:] == [key, "done"]
        self.run(f"lease revoke {lease}")
        self.events += ("PUT", "PUT", "DELETE")
        self.until(lambda: tuple(re.findall(r"(?m)^(?:PUT|DELETE)$", self.log("watch"))) == self.events)
        assert len(json.loads(self.run("member list -w json"))["members"]) == len(self.members)
        # These two commands ask each endpoint, and fail for a member that is down.
        assert json.loads(self.run("endpoint status -w json", None).splitlines()[-1])[0]["Status"]["leader"]
        assert "is healthy" in self.run("endpoint health", None)
        assert "permission denied" in self.run("put /other value", 1)
