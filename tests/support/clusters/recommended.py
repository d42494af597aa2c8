"""The cluster that the manual recommends, which is the usual cluster of the black-box tests. Needs root.

It has `witan init`, `serve --cluster` with the default listeners, and one DNS name for all members. The operator, each
member and each application have a machine and a home of their own. An application has only what `witan grant` wrote.
"""

import http.client
import json
import os
import re
import shutil
import ssl

import grpc
from kazoo.client import KazooClient

import client
import command_coverage
import consul_server
import zk_client
from clusters.machines import READY, SEED, Machine
from clusters.tunnel import tunnel
from waiting import eventually

ETCD_PORT, ZOOKEEPER_PORT, CONSUL_PORT, METRICS_PORT = 2379, 2181, 8500, 2381


class ClusterMachine(Machine):
    """Its commands count for command_coverage.py."""

    cluster = None

    def popen(self, words, env=None, **options):
        process = super().popen(words, env, **options)
        command_coverage.note(words, process)
        return process


class Member(ClusterMachine):
    """A machine that has the cluster file, and no context."""

    def serve(self, flags=""):
        """Starts the server with the operator's current cluster file, and does not wait."""
        shutil.copy(self.cluster.operator.folder / "cluster.secret", self.folder)
        self.start(f"witan serve --cluster cluster.secret {self.cluster.flags} {flags}")

    def restart(self, flags=""):
        self.stop()
        self.serve(flags)
        self.logs(READY)


class User(ClusterMachine):
    """The machine of the operator or of an application. Its clients use only the file `context`.

    They connect to the name of all members, or to `member`, and end with the network.
    """

    context = None

    def field(self, name):
        """Returns a field of the context, or None."""
        found = re.search(rf'^{name} = "(.*)"$', self.context.read_text(), re.MULTILINE)
        return found and found[1]

    def exports(self):
        return json.loads(self.witan("context", "show", "--env", "--json"))

    def _host(self, member):
        return member.address if member else self.cluster.seed

    def _has_certificate(self):
        return "PRIVATE KEY" in self.context.read_text()

    def tls(self):
        settings = ssl.create_default_context(cafile=self.context)
        if self._has_certificate():
            settings.load_cert_chain(self.context)
        return settings

    def https(self, port, method, path, body=None, headers=None, member=None):
        """Sends one request without the password and the token. Returns a consul_server.Response."""
        connection = http.client.HTTPSConnection(self._host(member), port, timeout=30, context=self.tls())
        with self.inside():
            return consul_server.call_on(connection, method, path, body, headers)

    def consul(self, method, path, body=None, member=None):
        token = self.field("token")
        return self.https(CONSUL_PORT, method, path, body, token and {"X-Consul-Token": token}, member)

    def console(self, name, **body):
        """Makes a call of the console's pages, after a login with the password."""
        login = {"user": self.field("user"), "password": self.field("password")}
        token = self.https(ETCD_PORT, "POST", "/ui/api/login", login).json["token"]
        return self.https(ETCD_PORT, "POST", f"/ui/api/{name}", body, {"Authorization": f"Bearer {token}"})

    def metrics(self, member=None, path="/metrics"):
        with self.inside():
            return consul_server.call(f"{self._host(member)}:{METRICS_PORT}", "GET", path, source=self.address)

    def etcd(self, member=None):
        """Returns a client.Client that has logged in."""
        pem = self.context.read_bytes()
        if self._has_certificate():
            credentials = grpc.ssl_channel_credentials(pem, pem, pem)
        else:
            login = {"name": self.field("user"), "password": self.field("password")}
            token = self.https(ETCD_PORT, "POST", "/v3/auth/authenticate", login, member=member).json["token"]
            credentials = grpc.composite_channel_credentials(
                grpc.ssl_channel_credentials(pem),
                grpc.metadata_call_credentials(lambda _, done: done([("token", token)], None)))
        address = tunnel(self, self._host(member), ETCD_PORT)
        options = [*client.CHANNEL_OPTIONS, ("grpc.ssl_target_name_override", self.cluster.seed)]
        channel = grpc.secure_channel(address, credentials, options)
        return self.network.stack.enter_context(client.Client(address, channel=channel))

    def zookeeper(self, member=None):
        """Returns a zk_client.Connection that has a session, and has logged in."""
        with self.inside():
            link = self.network.stack.enter_context(zk_client.Connection(f"{self._host(member)}:{ZOOKEEPER_PORT}"))
        link.socket = self.tls().wrap_socket(link.socket, server_hostname=self.cluster.seed)
        link.connect()
        if not self._has_certificate():
            link.value(zk_client.auth("digest", f"{self.field('user')}:{self.field('password')}".encode()))
        return link

    def kazoo(self, member=None, **options):
        """Returns a started client. Call its start() again only within `inside()`."""
        file = str(self.context)
        if self._has_certificate():
            options = {"certfile": file, "keyfile": file} | options
        elif "sasl_options" not in options:
            options = {"auth_data": [("digest", f"{self.field('user')}:{self.field('password')}")]} | options
        hosts = f"{member.address}:{ZOOKEEPER_PORT}" if member else self.field("zookeeper")
        zk = KazooClient(**{"hosts": hosts, "use_ssl": True, "ca": file} | options)
        self.network.stack.callback(zk.close)
        self.network.stack.callback(zk.stop)
        with self.inside():
            zk.start(30)
        return zk


class Recommended:
    """A cluster with the members n1, n2, ... and the name witan.example.net.

    A further cluster in the same network needs a `name`: "west" gives west1, west2, ... and west.example.net. `flags`
    are further flags of every `witan serve`. With start=False, only `witan init` has run.
    """

    def __init__(self, network, size=1, flags="", *, name=None, start=True):
        self.network, self.flags, self.members = network, flags, []
        self.seed = f"{name}.example.net" if name else SEED
        self.operator = self._add(f"{name}-ops" if name else "ops", User)
        self.add_members(*(f"{name or 'n'}{number + 1}" for number in range(size)))
        self._init()
        if start and size == 1 and not flags:
            self._found_quickly()
        if start:
            self.start()

    def _found_quickly(self):
        """A founder waits for three election timeouts. So only its second start has the default timeouts."""
        (member,) = self.members
        member.serve("--heartbeat-ms 10 --election-ms 100")
        member.logs(READY)
        member.stop()

    def use_release(self, program):
        """Lets the operator and the members run an earlier `program`, which also writes the cluster file again."""
        for machine in (self.operator, *self.members):
            machine.variables["PATH"] = f"{os.path.dirname(program)}:{machine.variables['PATH']}"
        self.operator.run("rm -r cluster.secret .config")
        self._init()

    def _init(self):
        founders = ",".join(member.name for member in self.members)
        self.operator.witan("init", "cluster.secret", "--seeds", self.seed, "--founders", founders)
        (self.operator.context,) = self.operator.folder.glob(".config/witan/**/*.context")

    def _add(self, name, kind):
        (machine,) = self.network.add(name, kind=kind)
        machine.cluster = self
        return machine

    def add_members(self, *names):
        """Adds machines to `members` and to DNS, and returns them. They do not serve yet."""
        self.members += [self._add(name, Member) for name in names]
        self.publish()
        return self.members[-len(names):]

    def publish(self):
        self.network.publish(self.members, self.seed)

    def publish_own_names(self):
        """Adds each member's host name to DNS."""
        for member in self.members:
            self.network.publish([member], member.name)

    def start(self, flags=""):
        """Starts all members, and waits until they serve. `flags` hold for this start only."""
        for member in self.members:
            member.serve(flags)
        for member in self.members:
            member.logs(READY)
        self.settles()

    def settles(self):
        """Waits until exactly `members` are healthy voters, and returns the status."""
        return self.network.settles(self.members, self.operator)

    def leader(self):
        def leading():
            status = json.loads(self.operator.witan("status", "--json", code=None))
            names = [one["name"] for one in status["members"] if one.get("role") == "leader"]
            return [member for member in self.members if [member.name] == names]

        return eventually(leading, 60, "there is no leader", ignoring=(ValueError, KeyError))[0]

    def grant(self, name, *rights, host=None):
        """Runs `witan grant`, and returns a new machine with the files of that command. WITAN_CONTEXT is set there."""
        self.operator.witan("grant", name, *rights)
        return self.application(name, host or name)

    def application(self, name, host):
        """Returns a further machine with the files of an earlier grant."""
        machine = self._add(host, User)
        for file in (self.operator.folder / f"{name}.context", *self.operator.folder.glob(f"{name}.pem")):
            shutil.copy(file, machine.folder)
        machine.context = machine.folder / f"{name}.context"
        machine.variables["WITAN_CONTEXT"] = str(machine.context)
        return machine
