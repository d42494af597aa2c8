"""Running programs take renewed credentials from their contexts, on the recommended cluster."""

import json
import re
import shutil

import pytest

from clusters import machines
from clusters.recommended import Recommended
from waiting import eventually

LIMIT_S = 60


def logs(machine, name, text):
    file = machine.folder / name
    try:
        eventually(lambda: text in file.read_text(), LIMIT_S)
    except AssertionError:
        pytest.fail(f"{name} lacks '{text}': {file.read_text()}")


def renew(machine):
    """Returns the new context, which the machine does not have yet."""
    operator = machine.cluster.operator
    operator.witan("grant", machine.context.stem, "--renew")
    return (operator.folder / machine.context.name).read_text()


class Programs:
    """One of each kind of program that uses a context."""

    def __init__(self, cluster):
        self.operator = cluster.operator
        self.app = cluster.grant("app", "--write", "/app/", "--write", "/consul/app/", "--write", "/witan/mirrors/",
                                 "--sidecar", "web", "--backup")
        self.node = cluster.grant("node", "--agent")
        self.app.witan("placement", "create", "/app/db", "--partitions", "1", "--replicas", "1")
        self.operator.witan("consul", "intention", "create", "-allow", "web", "web")
        self.lines = {
            "join": "placement join /app/db --id a --ttl 2s --no-controller --keep-trying -- true",
            "controller": "placement controller /app/db --ttl 2s --keep-trying",
            "mirror": "mirror /app/from/ --to-context app.context --to-prefix /app/to/ --ttl 2s --keep-trying",
            "archive": "archive copies --interval 100ms --keep-trying",
            "watch": "consul watch -keep-trying -type keyprefix -prefix app/ cat",
            "proxy": "proxy -keep-trying -service web -upstream web:9191 -listen :8443 -register "
                     f"-service-addr {cluster.members[0].address}:2381",
        }
        self.processes = []

    def start(self):
        self.processes = [self.app.spawn(f"witan {line}", name) for name, line in self.lines.items()]
        self.processes.append(self.node.spawn("witan agent", "agent"))

    def work(self, word):
        for prefix in ("/app/from/", "/consul/app/"):
            self.operator.retry(f"witan put {prefix}{word} 1")
        self.operator.witan("consul", "services", "register", "-name", word, "-address", "10.1.2.3")
        logs(self.app, "watch", f"app/{word}")
        self.operator.retry(f"witan get /app/to/{word}")
        eventually(lambda: self.archived(f"/app/from/{word}"), LIMIT_S, ignoring=(AssertionError, IndexError))
        self.node.retry(f"dig +short @127.0.0.1 -p 8600 {word}.service.consul | grep 10.1.2.3")
        self.app.retry("curl --silent --fail --max-time 5 http://127.0.0.1:9191/livez")
        eventually(lambda: self.unavailable() == 0, LIMIT_S, "the partition has no primary")
        assert [process.poll() for process in self.processes] == [None] * len(self.processes)

    def archived(self, key):
        history = re.findall(r"the history (\w+)", (self.app.folder / "archive").read_text())[-1]
        return self.app.witan("get", key, "--from", "copies", "--history", history)

    def unavailable(self):
        return json.loads(self.operator.witan("list", "placements", "--json", code=None))["unavailable"]

    def renew(self):
        texts = {machine: renew(machine) for machine in (self.app, self.node)}
        for machine, text in texts.items():
            machine.context.write_text(text[:len(text) // 2])
        eventually(lambda: self.unavailable() == 1, LIMIT_S, "the old password still renews the lease")
        for machine, text in texts.items():
            machine.context.write_text(text)

    def overwrite_mirror(self):
        """Only an operator may take a copy back to the state of a restored source."""
        logs(self.app, "mirror", "use --overwrite")
        line = f"witan {self.lines['mirror']} --overwrite"
        self.processes[list(self.lines).index("mirror")] = self.app.spawn(line, "mirror")

    def stop(self):
        for process in self.processes:
            process.terminate()
            assert process.wait(LIMIT_S) == 0


@pytest.mark.long
def test_programs_outlive_an_outage_renewals_and_a_restore(tmp_path):
    with machines.network_in(tmp_path) as network:
        cluster = Recommended(network)
        (member,), programs = cluster.members, Programs(cluster)
        member.stop()
        programs.start()
        cluster.start()
        programs.work("first")
        cluster.operator.witan("backup", "copy.db")
        programs.renew()
        programs.work("renewed")
        member.wipe()
        shutil.copy(cluster.operator.folder / "copy.db", member.folder)
        cluster.start("--restore-from copy.db --hold-writes 100ms")
        cluster.operator.retry("witan put /restored 1")
        programs.renew()
        programs.overwrite_mirror()
        programs.work("restored")
        programs.stop()


def test_only_the_credentials_of_the_same_context_are_replaced(recommended):
    app = recommended.grant("reader", "--write", "/consul/r/", "--sessions")
    old = app.context.read_text()

    def without(text, *fields):
        return "".join(line for line in text.splitlines(True) if not line.startswith(fields))

    def write_contexts(text):
        files = {"reader": text, "token": without(text, "user", "password"), "password": without(text, "token")}
        files["cluster"] = text if text == old else text.replace(recommended.seed, "other.example.net")
        files["user"] = text if text == old else text.replace('"reader"', '"writer"')
        for name, content in files.items():
            (app.folder / f"{name}.context").touch(0o600)
            (app.folder / f"{name}.context").write_text(content)

    write_contexts(old)
    etcd, consul = "witan lock /consul/r/{} --keep-trying {} -- echo served", "witan consul lock -keep-trying {1} r/{0}"
    renewed = [(etcd, ""), (etcd, "--context token.context"), (consul, ""), (consul, "-context password.context")]
    kept = [(etcd, f"--user reader:{app.field('password')}"), (etcd, "--context cluster.context"),
            (etcd, "--context user.context"), (consul, f"-token {app.field('token')}"),
            (consul, "-context cluster.context")]
    new = renew(app)
    processes = [app.spawn(line.format(number, flags) + " echo served" * (line == consul), str(number))
                 for number, (line, flags) in enumerate(renewed + kept)]
    for number, (line, _) in enumerate(renewed + kept):
        logs(app, str(number), "requests keep failing" if line == etcd else "trying again")
    write_contexts(new)
    for number, process in enumerate(processes[:len(renewed)]):
        logs(app, str(number), "served")
        assert process.wait(LIMIT_S) == 0
    for number, process in list(enumerate(processes))[len(renewed):]:
        assert process.poll() is None
        process.terminate()
        process.wait(LIMIT_S)
        assert "served" not in (app.folder / str(number)).read_text()
