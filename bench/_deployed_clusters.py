"""Three secured members of Witan, etcd or ZooKeeper for deployed.py, each on a machine in a network namespace."""

import abc
import contextlib
import dataclasses
import json
import pathlib
import shlex
import shutil
import socket
import tempfile
from collections.abc import Iterator
from typing import Any

import _servers

import zookeeper_server
from clients import certificates, metrics_page
from clusters import machines, recommended
from foreign import zoo_cfg
from waiting import eventually

CLIENT_ADDRESSES = "10.10.0.0/16"  # hostOf() in deployed/connections.go
DEBIAN_ETCD = "/usr/bin/etcd"
ZOOKEEPER_STATUS_PORT = 2182
# ZooKeeper is warm when Java's compilers have taken less than this share of its CPU time in a round of the load. A
# fixed time is too short on a slow machine, because the compilers share the cores with three busy servers.
WARM_COMPILER_SHARE = 0.05


@dataclasses.dataclass
class Setup:
    folder: str | None
    load_program: pathlib.Path
    etcd_program: str


class Cluster:
    """The loads run on the machine `clients`, whose folder has ca.pem, app.pem and admin.pem."""

    def __init__(self, network: Any, setup: Setup, members: list[Any]) -> None:
        self.setup, self.members = setup, members
        (self.clients,) = network.add("clients")
        self.clients.site.run(f"ip route add local {CLIENT_ADDRESSES} dev lo")
        for member in members:
            member.site.run(f"ip route add {CLIENT_ADDRESSES} via {self.clients.address}")
        _servers.progress(f"starting {type(self).__name__}")

    def metrics(self, member: Any) -> dict[str, float]:
        with self.clients.inside():
            _, _, page = metrics_page.ask(f"{member.address}:{recommended.METRICS_PORT}", "/metrics")
        samples = (line.rpartition(" ") for line in page.splitlines() if not line.startswith("#"))
        return {name: float(number) for name, _, number in samples}

    def leads(self, member: Any) -> bool:
        """Raises OSError or KeyError while the member starts."""
        return self.metrics(member)["etcd_server_is_leader"] == 1

    def before_start(self, member: Any) -> None:
        """Called before the first start of each member."""

    def is_warm(self) -> bool:
        """Called after each round of a load, until the result is true."""
        return True

    def put_leader_first(self) -> None:
        leaders = eventually(lambda: list(filter(self.leads, self.members)), 180, "there is no leader",
                             ignoring=(OSError, KeyError))
        self.members = sorted(self.members, key=lambda member: member not in leaders)


class Witan(Cluster):
    """The recommended cluster."""

    def __init__(self, network: Any, setup: Setup, flags: str = "") -> None:
        self.recommended = recommended.Recommended(network, 3, flags, start=False)
        super().__init__(network, setup, self.recommended.members)
        for member in self.members:
            self.before_start(member)
        self.recommended.start()
        operator = self.recommended.operator
        for user, rights in (("app", "--write=/registry/"), ("admin", "--admin")):
            operator.witan("grant", user, rights, "--certificate", "cluster.secret")
            shutil.copy(operator.folder / f"{user}.pem", self.clients.folder)
        certificates.openssl("x509", "-in", operator.folder / "cluster.secret", "-out", self.clients.folder / "ca.pem")
        self.put_leader_first()

    def grant(self, name: str, *rights: str) -> dict[str, Any]:
        """Returns the token and the password of the new context."""
        context = self.recommended.operator.witan("grant", name, *rights, "--file", "-")
        fields = (line.partition(" = ") for line in context.splitlines() if line.startswith(("token =", "password =")))
        return {key: json.loads(text) for key, _, text in fields}


class Original(Cluster, abc.ABC):
    """Has mutual TLS for clients and peers. Each member's folder has ca.pem and member.pem."""

    def __init__(self, network: Any, setup: Setup) -> None:
        super().__init__(network, setup, network.add("n1", "n2", "n3"))
        hosts = [f"{member.name}={member.address},{machines.SEED}" for member in self.members]
        authority = certificates.Authority(network.folder / "certificates", hosts, ("app", "admin"))

        def install(name: str, file: pathlib.Path) -> None:
            parts = (authority.key(name), authority.cert(name))
            file.write_text("".join(pathlib.Path(part).read_text() for part in parts))
            shutil.copy(authority.ca, file.parent)

        for user in ("app", "admin"):
            install(user, self.clients.folder / f"{user}.pem")
        for member in self.members:
            install(member.name, member.folder / "member.pem")
            self.before_start(member)
            self.start(member)
        self.put_leader_first()

    @abc.abstractmethod
    def start(self, member: Any) -> None: ...


class Etcd(Original):
    def start(self, member: Any) -> None:
        url = f"https://{member.address}"
        flags = {
            "name": member.name,
            "initial-cluster": ",".join(f"{one.name}=https://{one.address}:2380" for one in self.members),
            "listen-client-urls": f"{url}:2379",
            "advertise-client-urls": f"{url}:2379",
            "listen-peer-urls": f"{url}:2380",
            "initial-advertise-peer-urls": f"{url}:2380",
            "listen-metrics-urls": f"http://{member.address}:{recommended.METRICS_PORT}",
            "log-level": "error",
        }
        if self.setup.etcd_program != DEBIAN_ETCD:
            flags["listen-client-http-urls"] = f"{url}:2382"  # gives gRPC a port of its own, which makes etcd faster
        for side in ("", "peer-"):
            flags |= {f"{side}cert-file": "member.pem", f"{side}key-file": "member.pem",
                      f"{side}trusted-ca-file": "ca.pem", f"{side}client-cert-auth": "true"}
        member.start(shlex.join([self.setup.etcd_program, *(f"--{name}={text}" for name, text in flags.items())]))


def compiler_seconds(pid: int) -> float:
    """The CPU time of the threads that compile the code of a Java process."""
    nanoseconds = 0
    for thread in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
            if "Compiler" in (thread / "comm").read_text():
                nanoseconds += int((thread / "schedstat").read_text().split()[0])
    return nanoseconds / 1e9


class ZooKeeper(Original):
    limits = ("initLimit=20", "syncLimit=10")
    java_flags = "-Xmx1g"
    _compiler_s = _cpu_s = 0.0  # at the last call of is_warm()

    def is_warm(self) -> bool:
        pids = [member.process.pid for member in self.members]
        compiler_s, cpu_s = sum(map(compiler_seconds, pids)), sum(map(_servers.cpu_seconds, pids))
        if compiler_s == 0:
            raise SystemExit("the threads of Java's compilers were not found, so the end of the warm-up is unknown")
        share = (compiler_s - self._compiler_s) / (cpu_s - self._cpu_s)
        self._compiler_s, self._cpu_s = compiler_s, cpu_s
        return bool(share < WARM_COMPILER_SHARE)

    def start(self, member: Any) -> None:
        lines = [f"dataDir={member.folder}", "tickTime=2000", *self.limits, "sslQuorum=true",
                 f"secureClientPort={recommended.ZOOKEEPER_PORT}", f"clientPort={ZOOKEEPER_STATUS_PORT}",
                 "admin.enableServer=false", "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory"]
        lines += [f"server.{number}={one.address}:2888:3888" for number, one in enumerate(self.members, 1)]
        for side in ("ssl", "ssl.quorum"):
            lines += [f"{side}.keyStore.location=member.pem", f"{side}.trustStore.location=ca.pem",
                      f"{side}.hostnameVerification=false"]
        (member.folder / "zoo.cfg").write_text("\n".join(lines))
        (member.folder / "myid").write_text(str(self.members.index(member) + 1))
        (member.folder / "hosts").write_text(f"127.0.0.1 localhost {member.name}\n")
        member.start(f"{zookeeper_server.JAVA} {self.java_flags} -Djdk.net.hosts.file=hosts "
                     f"-cp {zookeeper_server.JAR}{zoo_cfg.NETTY} "
                     "org.apache.zookeeper.server.quorum.QuorumPeerMain zoo.cfg")

    def leads(self, member: Any) -> bool:
        with self.clients.inside(), socket.create_connection((member.address, ZOOKEEPER_STATUS_PORT), 10) as link:
            link.sendall(b"srvr")
            status = dict(line.strip().split(": ", 1) for line in link.makefile() if ": " in line)
        return status["Mode"] == "leader"


@contextlib.contextmanager
def new_network(setup: Setup) -> Iterator[Any]:
    """All programs and files of the network end with this context."""
    with tempfile.TemporaryDirectory(dir=setup.folder) as folder, machines.network_in(pathlib.Path(folder)) as network:
        yield network
