"""Callers with credentials for the three APIs, and members with access control."""

import collections
import contextlib
import os
import subprocess

import grpc

import client
import consul_server
import protos
import zk_client as zk

READ, WRITE, READWRITE = range(3)
DENIED = ("PERMISSION_DENIED", "etcdserver: permission denied")
NO_USER = ("INVALID_ARGUMENT", "etcdserver: user name is empty")
BAD_TOKEN = ("UNAUTHENTICATED", "etcdserver: invalid auth token")
WRONG_PASSWORD = ("INVALID_ARGUMENT", "etcdserver: authentication failed, invalid user ID or password")

Method = collections.namedtuple("Method", "path request response")
_Details = collections.namedtuple("_Details", "method timeout metadata credentials wait_for_ready compression")


def _methods():
    for module in (protos.rpc, protos.lock, protos.election, protos.health):
        for service in module.DESCRIPTOR.services_by_name.values():
            for method in service.methods:
                name = "Health" + method.name if module is protos.health else method.name
                types = (getattr(module, kind.name) for kind in (method.input_type, method.output_type))
                yield name, Method(f"/{service.full_name}/{method.name}", *types)


METHODS = dict(_methods())


def password_of(user):
    return f"password-of-{user}"


class _AddToken(grpc.UnaryUnaryClientInterceptor, grpc.UnaryStreamClientInterceptor,
                grpc.StreamStreamClientInterceptor):
    def __init__(self, owner):
        self._owner = owner

    def _intercept(self, proceed, details, request):
        metadata = [("token", self._owner.token)] if self._owner.token else []
        return proceed(_Details(details.method, details.timeout, metadata, None, True, None), request)

    intercept_unary_unary = intercept_unary_stream = intercept_stream_stream = _intercept


class Caller(client.Client):
    """A client of etcd's API that sends `token`. The same identity can use the other two ports of the server."""

    def __init__(self, server, name=None, token=None):
        super().__init__(server.endpoint)
        self.server, self.name, self.token = server, name, token
        self.channel = grpc.intercept_channel(self.channel, _AddToken(self))

    def _stub(self, method):
        path, request, response = METHODS[method]
        return self.channel.unary_unary(path, request.SerializeToString, response.FromString)

    def call(self, method, timeout_s=None, **fields):
        return self.send(method, METHODS[method].request(**fields), timeout_s)

    def stream(self, method, **fields):
        """Starts a call with one request and a stream of responses."""
        path, request, response = METHODS[method]
        stub = self.channel.unary_stream(path, request.SerializeToString, response.FromString)
        return stub(request(**fields), timeout=self.timeout_s)

    def log_in(self, password=None):
        self.token = None
        self.token = self.call("Authenticate", name=self.name, password=password or password_of(self.name)).token
        return self

    def grant(self, role, kind, key, end=b""):
        self.call("RoleGrantPermission", name=role, perm={"permType": kind, "key": key, "range_end": end})

    def add_user(self, name, *prefixes, kind=READWRITE):
        """Adds a user, and a role of the same name with a right on the prefixes."""
        self.call("UserAdd", name=name, password=password_of(name))
        self.call("RoleAdd", name=name)
        for prefix in prefixes:
            self.grant(name, kind, prefix, client.prefix_end(prefix))
        self.call("UserGrantRole", user=name, role=name)

    def revoke(self, name):
        """Takes the role of add_user() from its user."""
        self.call("UserRevokeRole", name=name, role=name)

    def zookeeper(self):
        connection = zk.connect(self.server.zookeeper_listen)
        if self.name:
            connection.value(zk.auth("digest", f"{self.name}:{password_of(self.name)}".encode()))
        return connection

    def consul(self, method, path, body=None):
        return self.server.call(method, "/v1/" + path, body, {"X-Consul-Token": self.token} if self.token else {})


class Callers(contextlib.ExitStack):
    """Switches access control on, and closes the connections of all callers at its end."""

    def __init__(self, server):
        super().__init__()
        self.server = server
        self.nobody = self.with_token(None)
        self.nobody.add_user("root")
        self.nobody.call("AuthEnable")
        self.root = self.of("root")

    def with_token(self, token, server=None):
        return self.enter_context(Caller(server or self.server, token=token))

    def of(self, name, server=None):
        return self.enter_context(Caller(server or self.server, name)).log_in()

    def new(self, name, *prefixes, kind=READWRITE):
        self.root.add_user(name, *prefixes, kind=kind)
        return self.of(name)

    def consul_token(self, name, rules):
        """Returns a caller with a new Consul token, whose only policy has this name."""
        policy = self.root.consul("PUT", "acl/policy", {"Name": name, "Rules": rules}).json
        token = self.root.consul("PUT", "acl/token", {"Policies": [{"ID": policy["ID"]}]}).json
        caller = self.with_token(token["SecretID"])
        caller.policy, caller.accessor = policy["ID"], token["AccessorID"]
        return caller


@contextlib.contextmanager
def secured(directory, *flags, size=1):
    """Yields the Callers of the first member of a new cluster, which is their field `cluster`."""
    with consul_server.cluster(size, directory, "--bcrypt-cost=4", *flags) as cluster, Callers(cluster[0]) as callers:
        callers.cluster = cluster
        yield callers


def outcome(action):
    """Returns "OK", or the code and the text of the gRPC error."""
    try:
        action()
    except grpc.RpcError as error:
        return client.code_and_text(error)
    return "OK"


def clean_environment(**variables):
    return {k: v for k, v in os.environ.items() if not k.startswith(("WITAN_", "CONSUL_"))} | variables


def run(*words, stdin="", **variables):
    return subprocess.run(list(map(str, words)), input=stdin, capture_output=True, text=True, timeout=60,
                          env=clean_environment(**variables), check=False)
