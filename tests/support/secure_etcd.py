"""Debian's etcd with TLS, certificates of clients, and passwords."""

import contextlib

import harness
import library_package


class TlsEtcd(harness.EtcdServer):
    """Serves its clients over TLS, with the certificates that its options name."""

    ready_line = "serving client traffic securely"

    def argv(self):
        return [f"https://{self.endpoint}" if word == f"http://{self.endpoint}" else word for word in super().argv()]


class SecureEtcd(TlsEtcd):
    """Demands a certificate from its clients, which can use that of the server, and the password of root."""

    user = "root:secret"

    def __init__(self, directory):
        super().__init__("n1", directory)
        self.address = f"https://{self.endpoint}"
        self.certificate, self.key = self.directory / "certificate.pem", self.directory / "key.pem"
        library_package.run(
            "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes",
            "-days", "2", "-subj", "/CN=test", "-addext", "subjectAltName=IP:127.0.0.1",
            "-keyout", self.key, "-out", self.certificate)

    def argv(self):
        argv = super().argv()
        return argv + ["--cert-file", str(self.certificate), "--key-file", str(self.key), "--client-cert-auth",
                       "--trusted-ca-file", str(self.certificate), "--bcrypt-cost=4"]

    @property
    def flags(self):
        """The flags for the certificates, which `etcdctl` and `witan` share."""
        return [f"--cacert={self.certificate}", f"--cert={self.certificate}", f"--key={self.key}"]

    def demand_password(self):
        for command in (["user", "add", self.user], ["user", "grant-role", "root", "root"], ["auth", "enable"]):
            done = harness.etcdctl(self.address, *self.flags, *command)
            assert done.code == 0, done.err


@contextlib.contextmanager
def running(directory):
    server = SecureEtcd(directory)
    try:
        server.start().wait_ready()
        server.demand_password()
        yield server
    finally:
        server.dispose()
