"""A local SeaweedFS, which checks signatures, and a relay before it that injects faults."""

import contextlib
import http.client
import http.server
import json
import subprocess
import threading

import harness
from foreign import conda_forge
from waiting import eventually

KEY, SECRET = "witan", "se/cr+et"
PORTS = [f"{part}.port{kind}" for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")]


def program():
    return conda_forge.installed("seaweedfs", "4.18") / "bin/weed"


class Store:
    def __init__(self, folder, host="127.0.0.1"):
        self.program, self.host = program(), host
        self.folder, self.ports, self.process = folder, {flag: harness.Port() for flag in PORTS}, None
        self.address = f"{host}:{self.ports['s3.port'].number}"
        identity = {"name": "admin", "credentials": [{"accessKey": KEY, "secretKey": SECRET}], "actions": ["Admin"]}
        (folder / "s3.json").write_text(json.dumps({"identities": [identity]}))

    def start(self):
        words = [self.program, "server", "-s3", "-s3.config=s3.json", "-dir=.",
                 f"-ip={self.host}", f"-ip.bind={self.host}", "-master.telemetry=false", "-s3.port.iceberg=0",
                 "-master.electionTimeout=1s", "-master.volumeSizeLimitMB=256", "-volume.max=50",
                 *(f"-{flag}={port.number}" for flag, port in self.ports.items())]
        with (self.folder / "log").open("a") as log:
            self.process = subprocess.Popen(words, cwd=self.folder, env={}, stdout=log, stderr=log)
        eventually(lambda: self.call("PUT", "/backups/ready", "-f", "-d", "yes") is not None, 120)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def call(self, *arguments):
        return call(self.address, *arguments)


def call(address, method, path, *flags):
    """Returns None after a failure of curl."""
    done = subprocess.run(["curl", "-s", "--noproxy", "*", "-X", method, "--aws-sigv4", "aws:amz:us-east-1:s3",
                           "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "-u", f"{KEY}:{SECRET}", *flags,
                           f"http://{address}{path}"], capture_output=True, text=True, check=False)
    return done.stdout if done.returncode == 0 else None


def variables(address, **changed):
    return {"HOME": "/dev/null", "AWS_ENDPOINT_URL": f"http://{address}", "AWS_ACCESS_KEY_ID": KEY,
            "AWS_SECRET_ACCESS_KEY": SECRET, **changed}


@contextlib.contextmanager
def relay(store, intercept, tls=None):
    """Yields its address. `intercept(request, body)` returns a status and a text, or None to ask the store."""
    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        disable_nagle_algorithm = True

        def answer(self):
            body, headers = self.rfile.read(int(self.headers.get("Content-Length", 0))), {}
            if own := intercept(self, body):
                status, text = own[0], own[1].encode() if isinstance(own[1], str) else own[1]
            else:
                with contextlib.closing(http.client.HTTPConnection(store.address)) as link:
                    link.request(self.command, self.path, body, dict(self.headers))
                    answer = link.getresponse()
                    status, text, headers = answer.status, answer.read(), answer.headers
            self.send_response_only(status)
            for name in filter(headers.get, ("ETag", "Content-Range")):
                self.send_header(name, headers[name])
            self.send_header("Content-Length", len(text))
            self.end_headers()
            self.wfile.write(text)

    for method in ("GET", "PUT", "POST", "DELETE"):
        setattr(Handler, f"do_{method}", Handler.answer)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.socket.listen(64)  # a restore opens many connections at once
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
