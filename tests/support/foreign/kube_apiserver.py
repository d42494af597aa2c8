"""A kube-apiserver of conda-forge on loopback, with an administrator's token."""

import contextlib
import http.client
import json
import ssl

import harness
from clients.certificates import openssl

VERSION = "1.34.3"
TOKEN = "token-of-the-test"


class KubeApiServer(harness.Server):
    """`store_flags` connect the server to its store."""

    kind = "kube-apiserver"
    store_flags = ()

    def __init__(self, programs, directory):
        super().__init__("apiserver", directory / "apiserver")
        self.program = programs / "kube-apiserver"
        openssl("genrsa", "-out", self.directory / "accounts.key", "2048")
        (self.directory / "tokens").write_text(f"{TOKEN},admin,1,system:masters\n")

    def argv(self):
        key = self.directory / "accounts.key"
        return [
            str(self.program),
            *self.store_flags,
            f"--cert-dir={self.directory}",
            "--bind-address=127.0.0.1",
            "--advertise-address=127.0.0.1",
            "--endpoint-reconciler-type=none",
            f"--secure-port={self.client_port.number}",
            f"--token-auth-file={self.directory}/tokens",
            f"--service-account-key-file={key}",
            f"--service-account-signing-key-file={key}",
            "--service-account-issuer=https://localhost",
            "--service-cluster-ip-range=10.0.0.0/24",
            "--authorization-mode=RBAC",
            "--permit-address-sharing",
        ]

    def ask(self, method, path, body=None):
        context = ssl.create_default_context(cafile=self.directory / "apiserver.crt")
        with contextlib.closing(http.client.HTTPSConnection(self.endpoint, context=context, timeout=60)) as connection:
            headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": "application/json"}
            connection.request(method, path, body and json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, response.read()

    def call(self, method, path, body=None):
        status, text = self.ask(method, path, body)
        assert status < 300, (path, text)
        return json.loads(text)

    def is_ready(self):
        with contextlib.suppress(OSError):
            return self.ask("GET", "/readyz")[0] == 200
        return False
