"""The processes of `witan agent` and of `witan consul agent`."""


import consul_server
import harness


class Agent(consul_server.ConsulServer):
    """`witan agent`. Its definitions are the files of `conf`."""

    def __init__(self, name, directory, endpoints):
        super().__init__(name, directory)
        self.endpoints = endpoints
        self.conf = self.directory / "conf"
        self.conf.mkdir()

    def argv(self):
        flags = ["--endpoints", self.endpoints, "--name", self.name, "--advertise", "127.0.0.9"]
        ports = ["--consul-listen", self.consul_listen, "--dns-listen", self.dns_listen]
        folders = ["--data-dir", self.data_dir, "--config-dir", self.conf]
        return [harness.require_witan(), "agent", *flags, *ports, *folders]


class ConsulAgent(consul_server.ConsulServer):
    """`consul agent`: a single server, or with `join` a client agent."""

    def __init__(self, name, directory, options=None, join=None):
        super().__init__(name, directory, options)
        self.join = join

    def argv(self):
        role = ["-retry-join", self.join] if self.join else ["-server", "-bootstrap"]
        ports = ["-http-port", self.consul_port.number, "-dns-port", self.dns_port.number]
        own = ["-node", self.name, "-bind", "127.0.0.1", "-serf-lan-port", self.peer_port.number]
        flags = [*role, *ports, *own, "-data-dir", self.data_dir]
        return [harness.require_witan(), "consul", "agent", *map(str, flags)]
