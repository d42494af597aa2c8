"""Members of witan with all client ports, and a minimal client for Consul's HTTP API."""

import dataclasses
import http.client
import json

import harness
from waiting import eventually


@dataclasses.dataclass
class Response:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def text(self):
        return self.body.decode()

    @property
    def json(self):
        assert self.status in (200, 409), (self.status, self.body)
        return json.loads(self.body)

    @property
    def index(self):
        return int(self.headers["X-Consul-Index"])


def call(address, method, path, body=None, headers=None, source="127.0.0.1"):
    """Sends one request on a new connection. A body that is a list or a dict is sent as JSON. `source` is the address
    of the caller, which selects the node of agent calls."""
    connection = http.client.HTTPConnection(address, timeout=30, source_address=(source, 0))
    return call_on(connection, method, path, body, headers)


def call_on(connection, method, path, body=None, headers=None):
    """Sends one request, and closes the connection."""
    try:
        connection.request(method, path, json.dumps(body) if isinstance(body, (list, dict)) else body, headers or {})
        response = connection.getresponse()
        return Response(response.status, response.headers, response.read())
    finally:
        connection.close()


class ConsulServer(harness.WitanServer):
    def __init__(self, *arguments, **named):
        super().__init__(*arguments, **named)
        self.consul_port, self.dns_port, self.zookeeper_port = self._ports = [harness.Port() for _ in range(3)]
        self.consul_listen, self.dns_listen, self.zookeeper_listen = (port.address for port in self._ports)

    def call(self, *arguments, **named):
        return call(self.consul_listen, *arguments, **named)

    def get(self, path, **named):
        return self.call("GET", path, **named)

    def put(self, path, body=None, **named):
        response = self.call("PUT", path, body, **named)
        assert response.status == 200, (response.status, response.body)
        return response

    def dispose(self):
        super().dispose()
        for port in self._ports:
            port.release()


def cluster(size, directory, *flags):
    """A context manager for a running cluster. `flags` are further flags of `witan serve`."""
    return harness.Cluster("witan", size, directory, harness.Options(extra=flags), ConsulServer)


def leader_of(members):
    def leading():
        running = (server for server in members.servers if server.running())
        return [server for server in running if server.get("/v1/status/leader").json == server.peer_port.address]

    return eventually(leading)[0]


def blocked_queries(server):
    page = call(server.client_port.address, "GET", "/metrics").text
    return int(page.split("\nwitan_consul_queries ")[1].split()[0])


def restart(server, *flags):
    server.stop()
    server.options.extra = flags
    return server.start().wait_ready()
