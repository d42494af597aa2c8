"""Processes of `consul agent` with default deny, and an issuer of JWTs."""

import http.server
import json
import os
import subprocess
import threading
import time

import jwt
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

from clients import consul_agents
from waiting import eventually

ROOT = "first-secret"
ACL = {"enabled": True, "default_policy": "deny", "tokens": {"master": ROOT, "agent": ROOT}}


class Agent(consul_agents.Agent):
    def send(self, method, path, body=None, token=ROOT):
        return self.call(method, f"/v1/{path}", body, {"X-Consul-Token": token})

    def get(self, path):
        return self.send("GET", path.removeprefix("/v1/"))

    def ask(self, method, path, body=None, token=ROOT):
        response = self.send(method, path, body, token)
        assert response.status == 200, response.text
        return response.json if response.body else None

    def log_in(self, bearer, method="jobs"):
        return self.send("POST", "acl/login", {"AuthMethod": method, "BearerToken": bearer}, "")

    def command(self, *words, token=ROOT):
        variables = {"CONSUL_HTTP_ADDR": self.consul_listen, "CONSUL_HTTP_TOKEN": token}
        return subprocess.check_output([self.program, *words], env=os.environ | variables, cwd=self.directory,
                                       text=True)

    def restart(self):
        self.stop()
        return self.start().wait_ready()


def new_agent(stack, directory, name, program=None, **settings):
    """`stack` is an ExitStack. The process is not started."""
    agent = Agent(program or consul_agents.witan_as_consul(), name, directory, **{"acl": ACL} | settings)
    stack.callback(agent.dispose)
    return agent


def start_server(stack, directory, name="s", program=None, **settings):
    server = new_agent(stack, directory, name, program, server=True, bootstrap_expect=1, **settings)
    server.start().wait_ready()
    eventually(lambda: server.get("acl/policies").status in (200, 401))
    return server


class Key:
    def __init__(self, algorithm="ES256", bits=2048):
        self.algorithm, self.id = algorithm, os.urandom(4).hex()
        if algorithm == "EdDSA":
            self.key = ed25519.Ed25519PrivateKey.generate()
        else:
            is_curve = algorithm == "ES256"
            self.key = ec.generate_private_key(ec.SECP256R1()) if is_curve else rsa.generate_private_key(65537, bits)
        self.pem = self.key.public_key().public_bytes(serialization.Encoding.PEM,
                                                      serialization.PublicFormat.SubjectPublicKeyInfo).decode()

    def jwk(self):
        algorithm = jwt.algorithms.get_default_algorithms()[self.algorithm]
        return json.loads(algorithm.to_jwk(self.key.public_key())) | {"kid": self.id}

    def sign(self, **claims):
        """A claim that is None is omitted."""
        claims = {"aud": "consul", "service": "web", "iat": int(time.time()), "exp": int(time.time()) + 600} | claims
        present = {name: value for name, value in claims.items() if value is not None}
        return jwt.encode(present, jwt.Key.load(self.key, self.algorithm), self.algorithm, {"kid": self.id})


class KeyServer(http.server.ThreadingHTTPServer):
    """An issuer of OpenID Connect with TLS. It answers only while `awake` is set."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.server.awake.wait()
            self.send_response(302 if self.path == "/moved" else 200)
            self.send_header("Location", "/keys")
            self.end_headers()
            discovery = {"issuer": self.server.url, "jwks_uri": f"{self.server.url}/moved"}
            keys = {"keys": [key.jwk() for key in self.server.keys]}
            self.wfile.write(json.dumps(keys if self.path == "/keys" else discovery).encode())

    def __init__(self, stack, context, keys):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.socket = context.wrap_socket(self.socket, server_side=True)
        self.keys, self.awake, self.url = keys, threading.Event(), f"https://127.0.0.1:{self.server_port}"
        self.awake.set()
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        for step in (self.server_close, self.shutdown, self.awake.set):
            stack.callback(step)


def add_method(server, config, **fields):
    """Stores the method `jobs`, whose first rule gives the identity of the service in the token."""
    config = {"BoundAudiences": ["consul"], "ClaimMappings": {"service": "service", "/org/team": "team"},
              "ListClaimMappings": {"groups": "groups"}} | config
    server.ask("PUT", "acl/auth-method", {"Name": "jobs", "Type": "jwt", "Config": config, **fields})
    server.ask("PUT", "acl/binding-rule", {"AuthMethod": "jobs", "Selector": '"service" in value',
                                           "BindType": "service", "BindName": "${value.service}"})
