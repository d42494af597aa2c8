"""Runs examples/shards.cc as real processes with TLS and passwords, and checks the counts that its clients get."""

import collections
import contextlib
import itertools
import re
import shutil
import subprocess
import threading

import harness
import secure_etcd
from clients import certificates, placements
from waiting import eventually

LIMIT_S = 120
PLACEMENT = "/placement/counters"
PARTITIONS = 24
REPLICAS = 3
TOKEN_TTL_S = 5
USER = "counters:secret"
ACCESS = ("user add root:secret", "user grant-role root root", f"user add {USER}", "role add counters",
          f"role grant-permission counters readwrite {PLACEMENT}/ --prefix",
          "role grant-permission counters readwrite /groups/counters. /groups/counters0",
          "user grant-role counters counters", "auth enable")


class Service:
    """The participants and clients of the example. Each participant has a data directory and a log."""

    def __init__(self, program, cluster, credentials, directory, ttl_s):
        self.cluster = cluster
        self.directory = directory
        self.placement = placements.Placement(cluster.endpoints, PLACEMENT, directory, credentials=credentials)
        self.argv = ["setpriv", "--pdeathsig", "KILL", program, cluster.endpoints, *credentials, "--ttl", str(ttl_s)]
        self.running = {}
        self.clients = []

    def start(self, *names):
        for name in names:
            assert name not in self.running
            with open(self.directory / f"{name}.log", "a") as log:
                self.running[name] = subprocess.Popen([*self.argv, "--id", name, "--data", self.directory / name],
                                                      stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def log(self, name):
        return (self.directory / f"{name}.log").read_text()

    def assert_all_run(self):
        for name, process in self.running.items():
            assert process.poll() is None, f"{name} has ended: {self.log(name)[-2000:]}"

    def stop(self, name):
        self.running[name].terminate()
        assert self.running[name].wait(LIMIT_S) == 0, self.log(name)[-2000:]
        del self.running[name]

    def kill(self, *names):
        self.assert_all_run()
        for name in names:
            self.running[name].kill()
        for name in names:
            self.running.pop(name).wait()

    def drain(self, name, *flags):
        """Waits as long as the drain reports progress."""
        with self.placement.start("drain", name, *flags) as drain:
            while (line := drain.line(LIMIT_S)) is not None:
                print(f"    {line}", flush=True)
            assert drain.wait(LIMIT_S) == 0

    def wipe(self, name):
        shutil.rmtree(self.directory / name)

    def complete(self):
        """Returns the status when exactly the running participants have replicas, and all replicas are holders."""
        def have_joined():
            self.assert_all_run()
            return all("has joined" in self.log(name) for name in self.running)

        def is_complete(status):
            self.assert_all_run()
            online = [[each for each in partition.get("holders", []) if "state" in each]
                      for partition in status["partitions"]]
            storages = {(name, (self.directory / name / "identity").read_text()) for name in self.running
                        if (self.directory / name / "identity").exists()}
            return (status["settled"] and status["ready"] and all(len(each) == REPLICAS for each in online) and
                    {(each["id"], each["storage"]) for each in itertools.chain(*online)} == storages and
                    len(storages) == len(self.running))

        eventually(have_joined, LIMIT_S)
        return self.placement.until(is_complete)

    def client(self):
        self.clients.append(harness.RunningProcess(self.argv))
        return Client(self.clients[-1])

    def close(self):
        for name, process in self.running.items():
            process.kill()
            process.wait()
            print(f"---- log of {name}\n{self.log(name)[-1000:]}")
        for each in (*self.clients, self.placement):
            each.close()


@contextlib.contextmanager
def service(program, kind, members, directory, ttl_s):
    """Yields a Service without participants. Its tokens are JWTs, because those also expire while they are in use."""
    authority = certificates.Authority(directory / "certs", members=("n1", "shards"), clients=("root",))
    private, public = directory / "jwt.key", directory / "jwt.pub"
    certificates.openssl("genrsa", "-out", private, "2048")
    certificates.openssl("rsa", "-in", private, "-pubout", "-out", public)
    flags = (*authority.server_flags(client_certificates=False), "--bcrypt-cost=4",
             f"--auth-token=jwt,priv-key={private},pub-key={public},sign-method=RS256,ttl={TOKEN_TTL_S}s")
    server_class = secure_etcd.TlsEtcd if kind == "etcd" else None
    with harness.Cluster(kind, members, directory / "servers", harness.Options(extra=flags), server_class) as cluster:
        for command in ACCESS:
            done = harness.etcdctl(f"https://{cluster[0].endpoint}", *authority.client_flags(), *command.split())
            assert done.code == 0, done.err
        credentials = (*authority.client_flags("shards"), "--user", USER)
        with contextlib.closing(Service(program, cluster, credentials, directory, ttl_s)) as started:
            yield started
    shutil.rmtree(directory / "servers")


class Client:
    """The only client of its counters, so that it knows the limits of each count."""

    def __init__(self, process):
        self.process = process
        self.counts = collections.Counter()  # the last acknowledged count of each name
        self.attempts = collections.Counter()
        self.acknowledged = 0
        self.failures = []
        self.primaries = set()

    def add(self, name):
        """Returns whether the increment was acknowledged. Raises an error if an earlier one is lost or doubled."""
        self.attempts[name] += 1
        self.process.send(name + "\n")
        answer = self.process.line(LIMIT_S)
        while answer.startswith("witan: "):  # the library's log, on standard error
            answer = self.process.line(LIMIT_S)
        parts = re.fullmatch(rf"{name}: (\d+) at (\S+)", answer)
        if not parts:
            self.failures.append(answer)
            return False
        assert int(parts[1]) > self.counts[name], f"lost: {answer!r} follows the count {self.counts[name]}"
        assert int(parts[1]) <= self.attempts[name], f"doubled: {answer!r} after {self.attempts[name]} attempts"
        self.counts[name] = int(parts[1])
        self.acknowledged += 1
        self.primaries.add(parts[2])
        return True

    def add_all(self, names):
        """Allows no failure, because a failed increment may count, and would then hide a lost one."""
        for name in list(names):
            assert self.add(name), self.failures[-1]


class Load(threading.Thread):
    """Increments the counters of `names`, one after the other."""

    def __init__(self, client, names, pause_s):
        super().__init__(daemon=True)
        self.client = client
        self.names = names
        self.pause_s = pause_s
        self.error = None
        self.ending = threading.Event()
        self.start()

    def run(self):
        try:
            while not self.ending.wait(self.pause_s):
                self.client.add(next(self.names))
        except Exception as error:
            self.error = error

    def advances(self, count):
        """Waits for `count` more acknowledgements."""
        goal = self.client.acknowledged + count
        eventually(lambda: self.error or self.client.acknowledged >= goal, LIMIT_S)
        assert self.error is None, self.error

    def end(self):
        self.ending.set()
        self.join()
        assert self.error is None, self.error
