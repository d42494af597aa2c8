"""Members and commands for the recorded directories of a cluster file, which store the addresses 127.0.0.8N.

The files of a recording are in the working directory: cluster.secret, GRANT.context, and the operator's context.
"""

import contextlib
import http.client
import json
import pathlib
import re
import ssl
import subprocess

import consul_server
import harness
from clients.commands import run_witan, witan
from clusters import sites
from earlier import released_state as state
from waiting import eventually

LIMIT_S = 60


class Processes(dict):
    """Commands by name. The output of each is appended to the file NAME.log."""

    def start(self, name, words, *more):
        with pathlib.Path(f"{name}.log").open("a") as log:
            self[name] = subprocess.Popen([harness.require_witan(), *words.split(), *more], stdout=log, stderr=log)

    def serve(self, directory, host, flags=""):
        self.start(directory, f"serve --cluster cluster.secret --data-dir {directory} --dns-listen off {flags} "
                              f"--cluster-bind {address(host)} --cluster-advertise {address(host)}")

    def kill(self, *names):
        for name in names or list(self):
            process = self.pop(name)
            process.kill()
            process.wait()


@contextlib.contextmanager
def processes_in(folder, monkeypatch):
    """Commands run in this folder and home, and in a network of their own, because the addresses are stored."""
    monkeypatch.chdir(folder)
    monkeypatch.setenv("XDG_CONFIG_HOME", str(folder / "config"))
    started = Processes()
    with sites.alone():
        yield started
    started.kill()
    for log in sorted(folder.glob("*.log")):
        print(f"{log.name}:\n{log.read_text()[-2000:]}")


def address(host):
    return f"127.0.0.8{host}"


def at(host):
    return f"--endpoints https://{address(host)}:2379"


def only_etcd(ip):
    others = "--zookeeper-listen off --consul-listen off --dns-listen off"
    return f"--etcd-listen {ip}:2379 --peer-listen {ip}:2380 {others}"


def output(words, code=0):
    return witan(*words.split(), "--timeout=30s", code=code)


def succeeds(words):
    return run_witan(*words.split()).returncode == 0


def rows(words):
    return [json.loads(line) for line in output(f"{words} --json").splitlines()]


def field(grant, name):
    return re.search(f'(?m)^{name} = "(.*)"', pathlib.Path(f"{grant}.context").read_text())[1]


def call(host, port, grant, method, path, body=None, certificate=False):
    """Sends a request over TLS, with the token or the certificate of the grant."""
    tls = ssl.create_default_context(cafile="shop.context")
    if certificate:
        tls.load_cert_chain(f"{grant}.pem")
    connection = http.client.HTTPSConnection(address(host), port, timeout=30, context=tls)
    headers = {} if certificate else {"X-Consul-Token": field(grant, "token")}
    return consul_server.call_on(connection, method, path, body, headers)


def consul(host, grant, path, body=None, certificate=False):
    return call(host, 8500, grant, "GET" if body is None else "PUT", f"/v1/{path}", body, certificate)


def may(host, grant, words, certificate=False):
    flags = f"--cert {grant}.pem --key {grant}.pem" if certificate else ""
    return succeeds(f"{words} --context {grant}.context {at(host)} {flags}")


def check_shows(host, dump):
    """Today's answers may have more fields."""
    for request, expected in dump.items():
        is_command = " " in request
        shown = rows(f"{request} --context fixture {at(host)}") if is_command else consul(host, "boss", request).json
        assert state.without_new_fields(shown, expected) == expected, request


def await_reason(host, text):
    """Waits until the member's probe of readiness has the text."""
    eventually(lambda: text in consul_server.call(f"{address(host)}:2381", "GET", "/readyz").text, LIMIT_S,
               ignoring=OSError)
