"""The four clusters of `failover.py --lasting`, each with the settings of its manual and with its clients."""

import base64
import dataclasses
import itertools
import json
import os
import pathlib
import random
import re
import shutil
import subprocess
import sys
import uuid
from collections.abc import Sequence
from typing import Any

import _deployed_clusters as deployed
import _deployed_load
from _lasting_clients import AgentGroup, EtcdGroup, Group, Program
from _lasting_goals import KINDS

import built_once
import consul_server
from clusters import lasting_faults, recommended
from foreign import curator_programs, real_consul, zoo_cfg
from waiting import eventually

SOURCES = pathlib.Path(__file__).with_name("lasting")
CURATOR_JARS = ":".join(map(str, curator_programs.JARS)) + zoo_cfg.NETTY
# DialKeepAliveTime and DialKeepAliveTimeout: those of kube-apiserver, and the shortest time that gRPC allows.
KEEPALIVES_S = {"kube": (30, 10), "go": (10, 3)}


@dataclasses.dataclass
class Setup(deployed.Setup):
    library_program: pathlib.Path


def curator_classes() -> str:
    """Returns the class path."""
    source = SOURCES / "CuratorHolders.java"

    def build(folder: pathlib.Path) -> None:
        subprocess.run([curator_programs.JAVAC, *curator_programs.QUICK_TOOL, "-proc:none", "-cp", CURATOR_JARS,
                        "-d", folder, source], check=True)

    return f"{built_once.folder(build, [curator_programs.JAVAC], source.read_text())}:{CURATOR_JARS}"


def curator(machine: Any, servers: str, properties: Sequence[str]) -> Program:
    kind = KINDS["curator"]
    return Program(machine, [curator_programs.JAVA, *curator_programs.QUICK_START, "-Xmx200m", "-cp", curator_classes(),
                             "-Dorg.slf4j.simpleLogger.showDateTime=true", *(f"-D{line}" for line in properties),
                             "CuratorHolders", servers, kind.session_s * 1000, round(kind.interval_s * 1000)])


def kazoo(machine: Any, servers: str, **security: object) -> Program:
    options = {"hosts": servers, "timeout": KINDS["kazoo"].session_s, "use_ssl": True} | security
    return Program(machine, [sys.executable, SOURCES / "kazoo_holders.py", KINDS["kazoo"].interval_s,
                             json.dumps(options)])


class System(deployed.Cluster):
    setup: Setup

    def before_start(self, member: Any) -> None:
        lasting_faults.prepare_disk(member)

    def groups(self) -> list[Group]:
        raise NotImplementedError

    def victim(self, role: str) -> Any:
        return self.members[0 if role == "leader" else 1]

    def addresses(self, port: int, scheme: str = "") -> str:
        """Returns the list of members for a client. Its order says nothing about the roles."""
        return ",".join(sorted(f"{scheme}{member.address}:{port}" for member in self.members))

    def machine_with_certificate(self, name: str) -> Any:
        (machine,) = self.clients.network.add(name)
        for file in ("ca.pem", "app.pem"):
            shutil.copy(self.clients.folder / file, machine.folder)
        return machine

    def _go_words(self, kind: str) -> list[object]:
        return [self.setup.load_program, f"-ttl={KINDS[kind].session_s}s", f"-interval={KINDS[kind].interval_s}s"]

    def etcd_group(self, kind: str, endpoints: str) -> Group:
        time_s, timeout_s = KEEPALIVES_S[kind]
        words = [*self._go_words(kind), f"-endpoints={endpoints}", f"-keepalive={time_s}s",
                 f"-keepalive-timeout={timeout_s}s", "etcd-holders"]
        return EtcdGroup(kind, lambda: Program(self.machine_with_certificate(kind), words))

    def at_agent(self, machine: Any, token: str) -> Program:
        return Program(machine, [*self._go_words("agent"), f"-token={token}", "agent-holders"])


class Witan(System, deployed.Witan):
    """The settings of docs/operate/connect.md."""

    def victim(self, role: str) -> Any:
        """The victim has the lowest address, because the library and the agent of release 0.5 prefer that one."""
        first, second, _ = self.recommended.members
        if self.leads(first) != (role == "leader"):
            leader, operator = first if role == "leader" else second, self.recommended.operator
            peers = operator.witan("consul", "operator", "raft", "list-peers")
            (raft_id,) = re.findall(rf"(?m)^{leader.name} +(\S+)", peers)
            operator.witan("consul", "operator", "raft", "transfer-leader", "-id", raft_id)
            eventually(lambda: self.leads(leader) and self.recommended.settles())
        return first

    def _member_lists(self, machine: Any) -> dict[str, str]:
        """Returns the fields `endpoints` and `zookeeper`. A release without --members gets the manual's lists."""
        for member in self.members:
            machine.network.publish([member], member.name)
        if "--members" in machine.witan("context", "show", "--help"):
            shown = machine.witan("context", "show", "--members")
            return dict(re.findall(r"(?m)^(endpoints|zookeeper) +(\S+)$", shown))
        names = [member.name for member in self.recommended.members]
        return {"endpoints": ",".join(f"https://{name}:{recommended.ETCD_PORT}" for name in names),
                "zookeeper": ",".join(f"{name}:{recommended.ZOOKEEPER_PORT}" for name in names)}

    def _curator(self, servers: str) -> Program:
        machine = self.recommended.application("shop", "curator")
        (machine.folder / "jaas").write_text(machine.witan("context", "show", "--jaas"))
        properties = re.findall(r"(?m)^zookeeper.*", machine.witan("context", "show", "--java"))
        return curator(machine, servers, ["java.security.auth.login.config=jaas", *properties])

    def _kazoo(self, servers: str) -> Program:
        machine = self.recommended.application("shop", "kazoo")
        return kazoo(machine, servers, ca=str(machine.context),
                     auth_data=[("digest", f"shop:{machine.field('password')}")])

    def _library(self) -> Program:
        kind = KINDS["library"]
        return Program(self.recommended.application("shop", "library"),
                       [self.setup.library_program, kind.session_s, round(kind.interval_s * 1000)])

    def groups(self) -> list[Group]:
        self.recommended.operator.witan("grant", "shop", "--write=/shop/", "--write=/consul/shop/", "--sessions")
        shop, numbers = self.recommended.application("shop", "shop"), itertools.count()

        def agent() -> Program:
            machine = self.recommended.grant(f"agent{next(numbers)}", "--agent")
            machine.start("witan agent")
            return self.at_agent(machine, shop.field("token"))

        lists = self._member_lists(shop)
        return [*(self.etcd_group(kind, lists["endpoints"]) for kind in KEEPALIVES_S),
                Group("curator", lambda: self._curator(lists["zookeeper"])),
                Group("kazoo", lambda: self._kazoo(lists["zookeeper"])),
                AgentGroup("agent", agent), Group("library", self._library)]


class Etcd(System, deployed.Etcd):
    """The default timeouts, mutual TLS and roles."""

    def groups(self) -> list[Group]:
        _deployed_load.run(self, "secure-etcd")
        return [self.etcd_group(kind, self.addresses(recommended.ETCD_PORT, "https://")) for kind in KEEPALIVES_S]


class ZooKeeper(System, deployed.ZooKeeper):
    """The limits of ZooKeeper's zoo_sample.cfg, and mutual TLS."""

    limits = ("initLimit=10", "syncLimit=5")
    java_flags = f"-Xmx400m {' '.join(curator_programs.QUICK_START)}"

    def groups(self) -> list[Group]:
        servers = self.addresses(recommended.ZOOKEEPER_PORT)
        properties = ["zookeeper.client.secure=true",
                      "zookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty",
                      "zookeeper.ssl.keyStore.location=app.pem", "zookeeper.ssl.trustStore.location=ca.pem"]
        files = {"ca": "ca.pem", "certfile": "app.pem", "keyfile": "app.pem"}
        return [Group("curator", lambda: curator(self.machine_with_certificate("curator"), servers, properties)),
                Group("kazoo", lambda: kazoo(self.machine_with_certificate("kazoo"), servers, **files))]


class Consul(System):
    """The timing for production, TLS with Consul's own CA, encrypted gossip, and ACLs that deny by default."""

    def __init__(self, network: Any, setup: Setup) -> None:
        super().__init__(network, setup, network.add("n1", "n2", "n3"))
        self.program, self.root_token = real_consul.program(), str(uuid.uuid4())
        self.gossip_key = base64.b64encode(os.urandom(32)).decode()
        for words in ("ca create", "cert create -server", "cert create -client"):
            self.clients.run(f"{self.program} tls {words}")
        for member in self.members:
            self.before_start(member)
            self._start(member, "server", server=True, bootstrap_expect=len(self.members))
        eventually(self._has_all_voters, 120, "Consul lacks voters", ignoring=(OSError, KeyError), pause_s=0.5)
        self.put_leader_first()

    def _start(self, machine: Any, role: str, **further: object) -> None:
        files = self.clients.folder
        # An agent uses the first server that it learns of, so one order for all agents would not spread them.
        servers = [one.address for one in random.sample(self.members, len(self.members))]
        tokens = {"agent": self.root_token} | ({"master": self.root_token} if role == "server" else {})
        settings = {
            "data_dir": "data", "bind_addr": machine.address, "retry_join": servers,
            "retry_interval": "1s", "disable_update_check": True, "performance": {"raft_multiplier": 1},
            "encrypt": self.gossip_key, "ca_file": f"{files}/consul-agent-ca.pem",
            "cert_file": f"{files}/dc1-{role}-consul-0.pem", "key_file": f"{files}/dc1-{role}-consul-0-key.pem",
            "verify_incoming": True, "verify_outgoing": True, "verify_server_hostname": True,
            "acl": {"enabled": True, "default_policy": "deny", "tokens": tokens},
        }
        (machine.folder / "consul.json").write_text(json.dumps(settings | further))
        machine.start(f"{self.program} agent -config-file=consul.json")

    def _ask(self, member: Any, method: str, route: str, body: object = None) -> Any:
        """Raises KeyError if the member refuses."""
        with member.inside():
            response = consul_server.call(f"127.0.0.1:{recommended.CONSUL_PORT}", method, f"/v1/{route}", body,
                                          {"X-Consul-Token": self.root_token})
        if response.status != 200:
            raise KeyError(response.text)
        return response.json

    def _has_all_voters(self) -> bool:
        servers = self._ask(self.members[0], "GET", "operator/raft/configuration")["Servers"]
        return len([server for server in servers if server["Voter"]]) == len(self.members)

    def leads(self, member: Any) -> bool:
        return bool(self._ask(member, "GET", "status/leader").startswith(f"{member.address}:"))

    def groups(self) -> list[Group]:
        rules = 'key_prefix "shop/" { policy = "write" } session_prefix "" { policy = "write" }'
        self._ask(self.members[0], "PUT", "acl/policy", {"Name": "shop", "Rules": rules})
        token = self._ask(self.members[0], "PUT", "acl/token", {"Policies": [{"Name": "shop"}]})["SecretID"]
        numbers = itertools.count()

        def agent() -> Program:
            (machine,) = self.clients.network.add(f"agent{next(numbers)}")
            self._start(machine, "client")
            return self.at_agent(machine, token)

        return [AgentGroup("agent", agent)]


def start(system: str, network: Any, setup: Setup) -> System:
    kinds: dict[str, Any] = {"witan": Witan, "etcd": Etcd, "zookeeper": ZooKeeper, "consul": Consul}
    started: System = kinds[system](network, setup)
    return started
