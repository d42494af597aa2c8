"""The machines and programs of the year, and the operator's tools.

  n1, n2, n3        the recommended cluster, which starts with the last release
  app1, app2, app3  the application in Python and C++, the long-running commands, an agent, a proxy, foreign clients
  edge              the services that the others discover, behind an agent and a proxy; its address changes
  front             the client of the sharded counters, and the mirror
  west1             the cluster with the mirror's copy

No supervisor restarts a program, so the test fails if a program ends by itself.
"""

import contextlib
import dataclasses
import json
import pathlib
import re
import shutil
import subprocess
import sys
import threading
import time

from year_history import POOL_LIMITS

import harness
from clusters.recommended import Recommended
from earlier import releases
from waiting import eventually

RELEASE = releases.PREVIOUS
PROGRAMS = pathlib.Path(__file__).parent / "programs"
PYTHON = f"{sys.executable} -B"
QUOTA_MIB = 16
# An operator's command may have to outlast the event that runs beside it.
PATIENCE_S = 180

SHOP_RIGHTS = ("--write /shop/ --write /placement/ --write /groups/ --read /witan/mirrors/ --register shop "
               "--register web --discover shop --discover web --sidecar client")
MIRROR = "witan mirror /shop/mirrored/ --to-context copy.context"


def function_call(name):
    """The arguments of `witan task` for a function of jobs.py."""
    return f"""--tag fn:jobs.{name} '{{"function":"jobs.{name}"}}'"""


def thread_names(pid):
    for thread in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has just ended
            yield (thread / "comm").read_text().strip()


def usage(pid):
    status = pathlib.Path(f"/proc/{pid}/status").read_text()
    memory_kib = int(re.search(r"RssAnon:\s*(\d+)", status)[1])
    descriptors = len(list(pathlib.Path(f"/proc/{pid}/fd").iterdir()))
    names = list(thread_names(pid))
    pools = {pool: names.count(pool) for pool in POOL_LIMITS}
    return {"threads": len(names) - sum(pools.values()), "descriptors": descriptors, "MiB": memory_kib // 1024} | pools


@dataclasses.dataclass
class Program:
    host: object
    name: str
    line: str
    variables: dict = dataclasses.field(default_factory=dict)
    process: subprocess.Popen = None

    def __str__(self):
        return f"{self.name} on {self.host.name}"

    def start(self):
        with (self.host.folder / f"{self.name}.log").open("a") as log:
            self.process = self.host.popen(["bash", "-c", f"exec {self.line}"], self.variables, stdout=log, stderr=log)

    def pids(self):
        """The last process does the work, because `python -m witan worker` runs its functions in a child."""
        pid = self.process.pid
        children = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
        return [pid, *map(int, children if self.name == "functions" else ())]

    def log(self):
        return (self.host.folder / f"{self.name}.log").read_text(errors="replace")

    def must_run(self):
        if self.process.poll() is not None:
            raise RuntimeError(f"{self} has ended with {self.process.returncode}:\n{self.log()[-2000:]}")


class Site:
    def __init__(self, network, shards, python_path, seed):
        self.network, self.shards, self.seed, self.begun = network, shards, seed, time.monotonic()
        self.say(f"the logs are in {network.folder}")
        self.python_path = f"{python_path}:{PROGRAMS}:{harness.REPOSITORY / 'examples'}"
        self.wiring = threading.Lock()  # for changes of the network
        self.paperwork = threading.RLock()  # for changes of contexts
        self.programs, self.records, self.backups, self.taken_back = [], [], [], []
        self.context_holders = {}  # the hosts of each grant
        self.renewals = []  # the name of each renewed grant, with the span of the command
        (network.folder / "journal").touch()
        self.journal = network.stack.enter_context((network.folder / "journal").open("rb"))
        self._found()
        self._grant()
        self._define()
        self._install()

    def say(self, text):
        """Several years run at a time, and pytest-xdist passes on only their standard error."""
        sys.stderr.write(f"{time.strftime('%T')} seed {self.seed} {time.monotonic() - self.begun:4.0f} s  {text}\n")

    def _found(self):
        self.cluster = Recommended(self.network, 3, f"--memory-quota {QUOTA_MIB}MiB", start=False)
        self.operator, self.members = self.cluster.operator, self.cluster.members
        self.upgraded_path = self.operator.variables["PATH"]
        self.cluster.use_release(releases.program(RELEASE))
        self.cluster.start()
        self.west = Recommended(self.network, name="west")

    def _grant(self):
        self.operate(f"witan grant shop {SHOP_RIGHTS}")
        hosts = [self.cluster.application("shop", name) for name in ("app1", "app2", "app3", "edge", "front")]
        *self.apps, self.edge, self.front = hosts
        self.context_holders["shop"] = hosts
        grants = [("legacy", "--write /legacy/ --write /consul/legacy/ --sessions", self.apps),
                  ("edge", "--agent --register files --sidecar db", [self.edge]),
                  ("db", "--sidecar db", [self.edge]),
                  *((host.name, "--agent", [host]) for host in self.apps)]
        for name, rights, holders in grants:
            self.operate(f"witan grant {name} {rights}")
            self.context_holders[name] = holders
            self.hand_out(name)
        self.west.operator.run("witan grant copy --write /shop/mirrored/ --write /witan/mirrors/")
        shutil.copy(self.west.operator.folder / "copy.context", self.front.folder)

    def _define(self):
        self.operate("witan consul intention create client db")
        self.front.retry("echo 1 > price; witan config push --create /shop/price price")
        self.front.retry("witan placement ensure /shop/slots --partitions 3 --replicas 3")
        self.front.retry("witan placement ensure /shop/cache --partitions 6")
        self.front.retry(f"witan task schedule /shop/jobs tick --every 3s --overlap skip {function_call('tick')}")
        (self.edge.folder / "public").mkdir()
        (self.edge.folder / "files.hcl").write_text(
            'service { name = "files" port = 8080 check { tcp = "127.0.0.1:8080" interval = "3s" } }')

    def _install(self):
        for host in self.apps:
            self._install_application(host)
        self._add(self.edge, "agent", "witan agent --context edge.context --consul-definitions files.hcl")
        self._add(self.edge, "register", "witan register web --port 8080 --probe tcp --interval 3s --keep-trying -- "
                                         f"{PYTHON} -m http.server 8080 --directory public")
        self._add(self.edge, "proxy", "witan proxy -service db -listen :8443 -service-addr 127.0.0.1:8080 -register "
                                      "-keep-trying", self._through_agent(self.edge, "db"))
        self.mirror = self._add(self.front, "mirror", f"{MIRROR} --keep-trying")

    def _install_application(self, host):
        name, python = host.name, {"PYTHONPATH": self.python_path}
        host.variables["ID"] = name  # of its programs in groups, services and placements
        for program, line in {
            "application": f"{PYTHON} {PROGRAMS}/application.py {host.address}",
            "functions": f"{PYTHON} -m witan worker jobs:queue --capacity 2 --grace 2 --tag {name}",
            "shards": f"{self.shards} shop.context --id $ID --data shards --listen {host.address}:7001",
            "work": f"witan task work /shop/commands --tag {name} --keep-trying -- tee worked",
            "follow": "witan config follow /shop/price price --keep-trying",
            "services": "witan services web --follow web.json --guard --keep-trying",
            "group": f"witan group join /shop/echo --id $ID --listen {host.address}:7002 --keep-trying -- cat",
            "join": "witan placement join /shop/slots --id $ID --keep-trying -- true",
            "cache": "witan placement join /shop/cache --id $ID --keep-trying -- true",
            "observe": "witan elect /shop/speaker --observe --keep-trying",
            "agent": f"witan agent --context {name}.context --guard-services files",
            "proxy": "witan proxy -service client -upstream db:9191 -keep-trying",
        }.items():
            self._add(host, program, line, python)
        self._add(host, "foreign", f"{PYTHON} {PROGRAMS}/foreign.py", self._through_agent(host, "legacy"))

    @staticmethod
    def _through_agent(host, grant):
        exported = json.loads(host.witan("context", "show", f"{grant}.context", "--env", "--json"))
        kept = {name: value for name, value in exported.items() if name.startswith(("ETCDCTL", "CONSUL_HTTP_TOKEN"))}
        return kept | {"CONSUL_HTTP_ADDR": "127.0.0.1:8500"}

    def _add(self, *fields):
        self.programs.append(Program(*fields))
        self.programs[-1].start()
        return self.programs[-1]

    def programs_on(self, host):
        return [each for each in self.programs if each.host is host]

    def operate(self, line):
        """Repeats a command of the operator until the command succeeds."""
        return eventually(lambda: [self.operator.run(line)], PATIENCE_S, ignoring=AssertionError, pause_s=1)[0]

    def hand_out(self, grant):
        with self.paperwork:
            for host in self.context_holders[grant]:
                incoming = shutil.copy(self.operator.folder / f"{grant}.context", host.folder / "incoming")
                incoming.replace(host.folder / f"{grant}.context")

    def back_up(self):
        file, begun = self.operator.folder / f"backup-{len(self.backups)}.db", time.monotonic()
        self.operate(f"witan backup {file}")
        self.backups.append((file, begun))

    def read_journal(self):
        """Returns all complete records."""
        while (line := self.journal.readline()).endswith(b"\n"):
            self.records.append(json.loads(line))
        self.journal.seek(-len(line), 1)
        return self.records
