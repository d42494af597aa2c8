"""Certificates for tests, made by `witan cert`, and the flags and contexts that use them."""

import json
import pathlib
import ssl
import subprocess

import grpc
import harness


def openssl(*words):
    subprocess.run(["openssl", *map(str, words)], check=True, capture_output=True, timeout=60)


class Authority:
    """An authority in `directory`, with certificates for `members` and `clients`."""

    def __init__(self, directory, members=("n1", "n2", "n3"), clients=("root", "alice")):
        self.directory = pathlib.Path(directory)
        self.ca, self.crl = self.cert("ca"), str(self.directory / "ca.crl")
        self.run("authority")
        self.run("member", *members)
        self.run("client", *clients)

    def run(self, *words):
        """Runs `witan cert WORDS --json`, and returns the printed objects."""
        done = subprocess.run([harness.require_witan(), "cert", *words, "--dir", self.directory, "--json"],
                              capture_output=True, text=True, timeout=60)
        assert done.returncode == 0, done
        return [json.loads(line) for line in done.stdout.splitlines()]

    def cert(self, name):
        return str(self.directory / f"{name}.pem")

    def key(self, name):
        return str(self.directory / f"{name}.key")

    def expired(self, name):
        """Makes a certificate for 127.0.0.1 that has expired."""
        request = self.directory / f"{name}.csr"
        openssl("req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={name}",
                "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", self.key(name), "-out", request)
        # Only `openssl ca` accepts dates of the past in both OpenSSL 3.0 and 3.5.
        index, settings = self.directory / f"{name}.index", self.directory / f"{name}.cnf"
        index.write_text("")
        settings.write_text(f"[own]\ndatabase = {index}\nrand_serial = yes\ncopy_extensions = copy\n"
                            "[names]\ncommonName = supplied\n")
        openssl("ca", "-batch", "-notext", "-config", settings, "-name", "own", "-policy", "names", "-md", "sha256",
                "-cert", self.ca, "-keyfile", self.key("ca"), "-in", request, "-outdir", self.directory,
                "-startdate", "20200101000000Z", "-enddate", "20200102000000Z", "-out", self.cert(name))

    def pkcs12(self, name, password):
        """Returns the path of a key store with the certificate and the key."""
        path = self.directory / f"{name}.p12"
        openssl("pkcs12", "-export", "-in", self.cert(name), "-inkey", self.key(name), "-certfile", self.ca,
                "-passout", f"pass:{password}", "-out", path)
        return str(path)

    def server_flags(self, name="n1", client_certificates=True):
        own = ("--cert-file", self.cert(name), "--key-file", self.key(name))
        return (*own, "--trusted-ca-file", self.ca, "--client-crl-file", self.crl) if client_certificates else own

    def peer_flags(self, name):
        return ("--peer-cert-file", self.cert(name), "--peer-key-file", self.key(name),
                "--peer-trusted-ca-file", self.ca, "--peer-crl-file", self.crl)

    def client_flags(self, name=None):
        """For etcdctl, curl, `witan agent` and the commands of witan."""
        return ("--cacert", self.ca, *(("--cert", self.cert(name), "--key", self.key(name)) if name else ()))

    def consul_flags(self, name):
        return (f"-ca-file={self.ca}", f"-client-cert={self.cert(name)}", f"-client-key={self.key(name)}")

    def consul_settings(self, name):
        """The block `tls` of Consul's files."""
        files = {"ca_file": self.ca, "cert_file": self.cert(name), "key_file": self.key(name)}
        return {"defaults": files | {"verify_incoming": True, "verify_outgoing": True},
                "internal_rpc": {"verify_server_hostname": True}}

    def context(self, name=None):
        context = ssl.create_default_context(cafile=self.ca)
        if name:
            context.load_cert_chain(self.cert(name), self.key(name))
        return context

    def grpc_credentials(self, name=None):
        paths = [self.ca, *([self.key(name), self.cert(name)] if name else [])]
        return grpc.ssl_channel_credentials(*(pathlib.Path(path).read_bytes() for path in paths))

    def kazoo_options(self, name):
        return {"use_ssl": True, "ca": self.ca, "certfile": self.cert(name), "keyfile": self.key(name)}
