"""Tokens, passwords, rights and certificates change while the long-running commands run, on Witan and on etcd."""

import contextlib
import json
import os
import socket
import subprocess
import time

import pytest

import harness
import secure_etcd
from clients import certificates
from waiting import eventually

ROOT = "--user=root:secret"
APP = "--user=app:first"
TTL_S = 6
KINDS = ["witan", pytest.param("etcd", marks=pytest.mark.accept)]


class Site:
    """A cluster with the users root and app, and the commands that app runs on the cluster."""

    def __init__(self, cluster, directory, stack, tls):
        self.cluster, self.directory, self.stack, self.tls = cluster, directory, stack, tls
        self.commands = {}
        self.rounds = 0
        for words in ("user add root:secret", "user grant-role root root", "user add app:first", "role add app",
                      "role grant-permission app readwrite /app/ --prefix", "user grant-role app app"):
            self.ctl(*words.split())

    def ctl(self, *words, stdin=""):
        done = harness.etcdctl(self.cluster.endpoints, *self.tls, ROOT, *words, stdin=stdin)
        assert done.code == 0, done.err
        return done.out

    def argv(self, words, user):
        own, _, program = words.partition(" -- ")
        reach = ["--endpoints", self.cluster.endpoints, *self.tls, user]
        return [harness.require_witan(), *own.split(), *reach, *(["--", program] if program else [])]

    def run(self, words):
        done = subprocess.run(self.argv(words, ROOT), cwd=self.directory, capture_output=True, text=True, timeout=60)
        assert done.returncode == 0, (done, self.outputs())
        return done.stdout

    def start(self, name, words):
        with open(self.directory / f"{name}.log", "w") as log:
            process = subprocess.Popen(self.argv(words, APP), cwd=self.directory, stdin=subprocess.DEVNULL,
                                       stdout=log, stderr=log)
        self.stack.enter_context(process)
        self.stack.callback(process.kill)
        self.commands[name] = process

    def output(self, name):
        return (self.directory / f"{name}.log").read_text()

    def outputs(self):
        return {name: self.output(name) for name in self.commands}

    def ended(self):
        return {name for name, process in self.commands.items() if process.poll() is not None}

    def start_commands(self, ttl_s=TTL_S):
        """Starts each long-running command, and waits until all of them work."""
        ttl = f"--ttl {ttl_s}s"
        to_tls = " ".join(word.replace("--", "--to-") if word.startswith("--") else word for word in self.tls)
        self.run("placement create /app/placement --partitions 1 --replicas 1")
        self.start("lock", f"lock /app/lock {ttl}")
        eventually(lambda: "/app/lock/" in self.output("lock"))
        self.start("waiter", f"lock /app/lock {ttl}")
        self.start("elect", f"elect /app/election {ttl}")
        self.start("observe", "elect /app/election --observe")
        self.start("watch", "watch /app/keys/ --prefix --from 1")
        self.start("group", f"group join /app/group --id a {ttl} -- cat")
        self.start("work", f"task work /app/tasks {ttl} -- cat")
        self.start("follow", f"config follow /app/config followed {ttl}")
        self.start("join", f"placement join /app/placement --id a {ttl} -- true")
        self.start("controller", f"placement controller /app/placement {ttl}")
        self.start("mirror", f"mirror /app/keys/ --to {self.cluster.endpoints} --to-prefix /copy/ {ttl} "
                             f"--to-user root:secret {to_tls}")
        # Seven commands and the follower have keys under their leases.
        eventually(lambda: len(self.leases()) >= 8 or self.ended())
        self.check_work()

    def leases(self):
        keys = json.loads(self.ctl("get", "/app/", "--prefix", "-w", "json")).get("kvs", [])
        return {key["lease"] for key in keys if "lease" in key}

    def check_work(self):
        """Gives new work to the commands, and waits for the results."""
        assert not self.ended(), self.outputs()
        self.rounds += 1
        text = f"round-{self.rounds}"
        (self.directory / "pushed").write_text(text)
        self.run(f"put /app/keys/a {text}")
        self.run("config push --create /app/config pushed")
        self.run(f"task submit /app/tasks {text}")
        self.run("task wait /app/tasks")
        assert text in self.run(f"group call /app/group echo {text}")
        followed = self.directory / "followed"
        eventually(lambda: followed.exists() and followed.read_text() == text)
        eventually(lambda: text in self.output("watch") and text in self.ctl("get", "/copy/a"))
        assert not self.ended(), self.outputs()

    @contextlib.contextmanager
    def nothing_lost(self, ttl_s=TTL_S):
        leases = self.leases()
        yield
        time.sleep(ttl_s / 2)  # a renewal is due after a third of the TTL
        self.check_work()
        assert self.leases() == leases, self.outputs()

    def all_say(self, text):
        def silent():
            return {name: output for name, output in self.outputs().items() if text not in output}

        with contextlib.suppress(AssertionError):
            eventually(lambda: not silent(), 40)
        assert not silent()


@pytest.fixture
def make_site(tmp_path):
    with contextlib.ExitStack() as stack:

        def make(kind, *flags, size=1, authority=None):
            extra = ("--bcrypt-cost", "4", *flags, *(authority.server_flags() if authority else ()))
            options = harness.Options(heartbeat_ms=50, election_ms=500, extra=extra)
            server_class = secure_etcd.TlsEtcd if authority and kind == "etcd" else None
            cluster = stack.enter_context(harness.Cluster(kind, size, tmp_path, options, server_class))
            return Site(cluster, tmp_path, stack, authority.client_flags("alice") if authority else ())

        yield make


def short_tokens(tokens, directory):
    """The flags of a server whose tokens end after two seconds."""
    if tokens == "simple":
        return "--auth-token-ttl", "2"
    (directory / "jwt.key").write_text("k" * 64)
    return "--auth-token", f"jwt,sign-method=HS256,priv-key={directory}/jwt.key,ttl=2s"


@pytest.mark.parametrize("kind", KINDS)
def test_commands_survive_switches_of_access_control(make_site, tmp_path, kind):
    site = make_site(kind, *short_tokens("jwt", tmp_path))
    site.start_commands()
    with site.nothing_lost():
        site.ctl("auth", "enable")
    with site.nothing_lost():
        # Each change ends etcd's JWTs, and the password ends all tokens of its user.
        site.ctl("user", "passwd", "app", "--interactive=false", stdin="first\n")
        for number in range(5):
            site.ctl("role", "add", f"role-{number}")
    with site.nothing_lost():
        site.ctl("auth", "disable")


@pytest.mark.parametrize("tokens", ["simple", pytest.param("jwt", marks=pytest.mark.accept)])
@pytest.mark.parametrize("kind", KINDS)
def test_commands_with_old_tokens_survive_a_rolling_restart(make_site, tmp_path, kind, tokens):
    ttl_s = 10 if kind == "witan" else 30  # etcd waits some seconds for open streams before it stops
    site = make_site(kind, *short_tokens(tokens, tmp_path), size=3)
    site.ctl("auth", "enable")
    site.start_commands(ttl_s)
    with site.nothing_lost(ttl_s):
        time.sleep(3)  # the tokens grow old
        for server in site.cluster.servers:
            server.stop()
            server.start().wait_ready()


@pytest.mark.parametrize("kind", KINDS)
def test_commands_use_a_renewed_certificate_and_authority(make_site, tmp_path, kind):
    old, new = certificates.Authority(tmp_path / "old"), certificates.Authority(tmp_path / "new")
    site = make_site(kind, authority=old)
    site.start_commands(10)
    with site.nothing_lost(10):
        site.cluster[0].kill()
        for name in ("ca.pem", "ca.crl", "n1.pem", "n1.key", "alice.pem"):
            os.replace(new.directory / name, old.directory / name)
        site.cluster[0].start().wait_ready()
        # Until now, the commands have found a certificate with the wrong key.
        os.replace(new.key("alice"), old.key("alice"))


@pytest.mark.parametrize("change", ["password", *(pytest.param(name, marks=pytest.mark.accept)
                                                  for name in ("user", "rights", "certificate"))])
@pytest.mark.parametrize("kind", KINDS)
def test_commands_name_an_error_that_no_retry_cures(make_site, tmp_path, kind, change):
    authority = certificates.Authority(tmp_path / "certs") if change == "certificate" else None
    site = make_site(kind, authority=authority)
    site.ctl("auth", "enable")
    site.start_commands()
    advice = "check that the user app exists"
    if change == "password":
        site.ctl("user", "passwd", "app", "--interactive=false", stdin="second\n")
    elif change == "user":
        site.ctl("user", "delete", "app")
    elif change == "rights":
        site.ctl("user", "revoke-role", "app", "app")
        advice = "permission denied"
    else:
        strangers = certificates.Authority(tmp_path / "strangers")
        for name in ("alice.pem", "alice.key"):
            os.replace(strangers.directory / name, authority.directory / name)
        advice = f"replace '{authority.cert('alice')}' by a valid certificate"
    # An open connection outlives its certificate, and an open watch of etcd also outlives its user.
    if authority or kind == "etcd":
        site.cluster[0].kill()
        site.cluster[0].start().wait_ready()
    site.all_say(advice)


def failure_of(*words):
    done = subprocess.run([harness.require_witan(), *words], capture_output=True, text=True, timeout=60)
    assert done.returncode == 1, done
    return done.stderr


@pytest.mark.parametrize("kind", KINDS)
def test_wrong_tls_settings_are_named(make_site, tmp_path, kind):
    ours, theirs = certificates.Authority(tmp_path / "ours"), certificates.Authority(tmp_path / "theirs")
    ours.expired("late")
    secure = make_site(kind, authority=ours).cluster.endpoints
    # A command that retried until this timeout would fail the test.
    patient = ("get", "a", "--timeout=10m")
    for flags, advice in ((theirs.client_flags("alice"), f"add the server's authority to '{theirs.ca}'"),
                          (ours.client_flags(), "give the client a certificate"),
                          (ours.client_flags("late"), f"replace '{ours.cert('late')}'")):
        assert advice in failure_of(*patient, "--endpoints", secure, *flags)
    # etcd closes a connection of the wrong kind without an answer, which looks like an outage.
    words = patient if kind == "witan" else ("get", "a")
    assert "https://" in failure_of(*words, "--endpoints", secure).splitlines()[0]
    with harness.Cluster(kind, 1, tmp_path / "plain") as plain:
        assert "http://" in failure_of(*words, "--endpoints", plain.endpoints, *ours.client_flags()).splitlines()[0]


def test_kernel_does_not_deliver_a_write_after_its_timeout():
    value = "v" * 40_000
    with socket.socket() as listener:
        # The request does not fit into this buffer, so its end stays on the client's side, as in an outage.
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        listener.bind(("127.0.0.1", 0))
        listener.listen()
        listener.settimeout(60)
        failure_of("put", "a", value, "--timeout=1s", f"--endpoints=127.0.0.1:{listener.getsockname()[1]}")
        received = b""
        with listener.accept()[0] as connection, contextlib.suppress(ConnectionResetError):
            while part := connection.recv(65536):
                received += part
    assert len(received) < len(value)
