"""Parts for the tests of the mesh and of datacenters: commands, proxies, a service, and load."""

import contextlib
import json
import re
import socket
import socketserver
import ssl
import subprocess
import threading
import time

import harness
from scenes import access
from waiting import eventually


def run(*words, code=0, stdin=""):
    """Runs witan, and returns all that it has printed."""
    command = [harness.require_witan(), *map(str, words)]
    done = subprocess.run(
        command, input=stdin, capture_output=True, text=True, timeout=60, env=access.clean_environment(), check=False
    )
    assert done.returncode == code, done
    return done.stdout + done.stderr


def consul(server, command, *words, **named):
    return run("consul", *command.split(), f"-http-addr={server.consul_listen}", *words, **named)


def script_of_page(page, place):
    """Returns the block of a page in docs/operate whose first line is the comment `place`."""
    text = (harness.REPOSITORY / "docs/operate" / page).read_text()
    return "set -e\n" + re.search(rf"```sh\n# {place}\n(.*?)```", text, re.S)[1]


def start_from_page(machine, page, place):
    """Runs such a block. Its last command becomes the background program of the machine."""
    before, _, last = script_of_page(page, place).rpartition("\nwitan ")
    (machine.folder / "start.sh").write_text(f"{before}\nexec witan {last}")
    machine.start("bash start.sh")


class Program(harness.Server):
    """A process whose last lines appear in the report of a failed test."""

    kind = "program"

    def __init__(self, name, directory, *command):
        super().__init__(name, directory / name)
        self.command = [str(word) for word in command]

    def argv(self):
        return self.command

    def says(self, text):
        assert self.output.wait_for(text, 30), f"{self.name} has not printed {text!r}:\n{self.log_tail()}"
        return self


class Echo(socketserver.ThreadingTCPServer):
    """Answers each line with its name and the line. After the end of the input it sends the number of all bytes."""

    allow_reuse_address = True
    daemon_threads = True
    request_queue_size = 1024

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            total = 0
            with contextlib.suppress(OSError):
                for line in self.rfile:
                    total += len(line)
                    self.wfile.write(self.server.name.encode() + b" " + line)
                self.wfile.write(b"%d bytes" % total)

    def __init__(self, name):
        self._reserved = harness.Port()  # lives as long as this object, so that nothing else answers for a closed Echo
        super().__init__(("127.0.0.1", self._reserved.number), self.Handler)
        self.name, self.port = name, self.server_address[1]
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


def exchange(connection):
    """Returns the name of the Echo at the other end; "" if the connection ends."""
    with contextlib.suppress(ConnectionError):
        connection.sendall(b"hello\n")
        return connection.recv(100).decode().removesuffix(" hello\n")
    return ""


def connect(port):
    return socket.create_connection(("127.0.0.1", port), timeout=20)


def answer_at(port):
    with contextlib.suppress(ConnectionError), connect(port) as connection:
        return exchange(connection)
    return ""


class Scene(contextlib.ExitStack):
    """Owns the services, proxies and ports of one test."""

    def __init__(self, directory):
        super().__init__()
        self.directory, self.started = directory, 0

    def port(self):
        port = harness.Port()
        self.callback(port.release)
        return port.number

    def start(self, name, *command):
        self.started += 1
        program = Program(f"{name}-{self.started}", self.directory, *command)
        self.callback(program.dispose)
        return program.start()

    def proxy(self, servers, *flags):
        addresses = ",".join(server.consul_listen for server in servers)
        return self.start("proxy", harness.require_witan(), "proxy", f"-http-addr={addresses}", *flags)

    def register(self, server, name, port, instance=None, upstreams=(), headers=None, **fields):
        """Registers an instance with a sidecar, and returns the port of the sidecar."""
        sidecar = {"Port": self.port(), "Proxy": {"Upstreams": upstreams, "Config": {"bind_address": "127.0.0.1"}}}
        sidecar["Check"] = {"TTL": "10m", "Status": "passing"}
        service = {"Name": name, "ID": instance or name, "Port": port, "Connect": {"SidecarService": sidecar}}
        answer = server.call("PUT", "/v1/agent/service/register", service | {"Address": "127.0.0.1"} | fields, headers)
        assert answer.status == 200, answer
        return sidecar["Port"]

    def service(self, servers, name, instance=None):
        """Starts an Echo with the name of the instance, and its sidecar. Returns the proxy and its port."""
        echo = self.enter_context(Echo(instance or name))
        port = self.register(servers[0], name, echo.port, instance)
        return self.proxy(servers, "-sidecar-for", instance or name).says("taking the connections"), port

    def upstream(self, servers, source, destination, *flags):
        """Starts a proxy that offers `destination`. Returns the proxy and its port."""
        port = self.port()
        proxy = self.proxy(servers, "-service", source, "-upstream", f"{destination}:{port}", *flags)
        return proxy.says("offering"), port

    def identity(self, server, service):
        """Returns the path of a file with a certificate and its key, and that of a file with the roots."""
        self.started += 1
        leaf = server.get(f"/v1/agent/connect/ca/leaf/{service}").json
        own, roots = self.directory / f"leaf-{self.started}.pem", self.directory / f"roots-{self.started}.pem"
        own.write_text(leaf["CertPEM"] + leaf["PrivateKeyPEM"])
        roots.write_bytes(server.get("/v1/connect/ca/roots?pem=true").body)
        return own, roots


def native_answer(port, own, roots):
    """Connects to a sidecar as a service that speaks TLS itself. Returns the name of the Echo, or the TLS alert."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.load_verify_locations(roots)
    if own:
        context.load_cert_chain(own)
    try:
        with context.wrap_socket(connect(port)) as connection:
            connection.sendall(b"hello\n")
            return connection.recv(100).decode().removesuffix(" hello\n")
    except ssl.SSLError as error:
        return error.reason


def set_lifetimes(server, leaf, intermediate="1h", root="2h"):
    config = {"LeafCertTTL": leaf, "IntermediateCertTTL": intermediate, "RootCertTTL": root}
    server.put("/v1/connect/ca/configuration", {"Provider": "consul", "Config": config})


def metric(page, name):
    """The value of the first line that begins with `name`; None if there is none."""
    return next((float(line.split()[-1]) for line in page.splitlines() if line.startswith(name)), None)


def json_lines(text):
    return [json.loads(line) for line in text.splitlines() if line.startswith("{")]


class Load:
    """Sends requests on new connections, and on one that stays. Leaving asserts that none has failed."""

    def __init__(self, port):
        self.port, self.answers, self._stop = port, [], threading.Event()
        self._thread = threading.Thread(target=self._run)

    def _run(self):
        try:
            with connect(self.port) as lasting:
                while not self._stop.is_set():
                    self.answers += [answer_at(self.port), exchange(lasting)]
                    time.sleep(0.002)
        except OSError as error:
            self.answers += ["", repr(error)]

    def goes_on(self):
        count = len(self.answers)
        eventually(lambda: len(self.answers) > count + 100 or not self._thread.is_alive())

    def __enter__(self):
        self._thread.start()
        self.goes_on()
        return self

    def __exit__(self, kind, *_):
        if kind is None:
            self.goes_on()
        self._stop.set()
        self._thread.join()
        assert kind is not None or "" not in self.answers, f"{self.answers.count('')} of {len(self.answers)} failed"
