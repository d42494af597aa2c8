"""Machines in network namespaces, with host names of their own, a bridge between them, and dnsmasq. Needs root."""

import contextlib
import json
import os
import shutil
import signal
import subprocess

import harness
from clusters.hosts import Host
from clusters.sites import Site, as_host
from waiting import eventually

SEED = "witan.example.net"
READY = harness.WitanServer.ready_line
INHERITED = ("WITAN_API_THREADS", "ASAN_OPTIONS", "TSAN_OPTIONS", "UBSAN_OPTIONS", "LLVM_PROFILE_FILE")

# The report of a failed test has the logs of their machines.
open_networks = []


class Machine(Host):
    """Runs lines of a shell in its own folder, which is also its HOME."""

    launcher = ""  # a program that start() puts before its line

    def __init__(self, network, name):
        self.network, self.name, self.address, self.process = network, name, None, None
        self.site = Site()
        network.stack.callback(self.site.close)
        self.folder = network.folder / name
        self.folder.mkdir()
        self.variables = {"PATH": f"{network.folder}/bin:/usr/sbin:{os.environ['PATH']}", "HOME": str(self.folder)}
        self.variables |= {name: os.environ[name] for name in INHERITED if name in os.environ}

    def move(self, number):
        self.address = f"10.9.0.{number}"
        self.site.run("ip -4 address flush dev eth0", f"ip address add {self.address}/24 dev eth0",
                      "ip neighbour flush dev eth0")

    def inside(self):
        """Within this context, the sockets, DNS queries, threads and processes of this thread belong to the machine.

        Do not use grpc there, because its threads serve all tests of the process.
        """
        return as_host(self.site, self.name, self.network.folder / "resolv.conf")

    def popen(self, words, env=None, **options):
        """The program ends with the network."""
        options = {"cwd": self.folder, "stdin": subprocess.DEVNULL, "text": True} | options
        with self.inside():
            process = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *map(str, words)],
                                       env=self.variables | (env or {}), **options)
        self.network.stack.callback(process.wait)
        self.network.stack.callback(process.kill)
        return process

    def _popen(self, line, **streams):
        return self.popen(["bash", "-c", line], stderr=subprocess.STDOUT, **streams)

    def witan(self, *words, code=0, **options):
        """Returns the standard output, after the standard error if the expected exit code is not 0."""
        done = self.execute("witan", *words, code=code, **options)
        return done.stderr + done.stdout if code else done.stdout

    def run(self, line, code=0, timeout_s=60):
        """Returns both outputs. `code` is the expected exit code; None: any."""
        process = self._popen(line, stdout=subprocess.PIPE)
        output = process.communicate(timeout=timeout_s)[0]
        assert code in (None, process.returncode), f"{line}: {process.returncode}: {output}"
        return output

    def retry(self, line):
        return eventually(lambda: [self.run(line)], 60, ignoring=AssertionError)[0]

    def start(self, line):
        """Starts the one background program of this machine, with a new log."""
        self.process = self.spawn(f"{self.launcher} {line}", "log")

    def spawn(self, line, log_name):
        """Starts a further background program, and returns its process."""
        with (self.folder / log_name).open("w") as log:
            return self._popen("exec " + line, stdout=log)

    def serve(self, flags=""):
        shutil.copy(self.network.operator.folder / "cluster.secret", self.folder)
        self.start(f"witan serve --cluster cluster.secret {flags}")

    def log(self):
        return (self.folder / "log").read_text()

    def logs(self, text):
        eventually(lambda: text in self.log(), 60, f"the log of {self.name} lacks '{text}'")

    def stop(self):
        self.process.terminate()
        assert self.process.wait(harness.STOP_TIMEOUT_S) == 0, f"exit code {self.process.returncode}: {self.log()}"

    def kill(self):
        self.process.kill()
        self.process.wait()

    def wipe(self):
        self.kill()
        shutil.rmtree(self.folder / "witan-data")


class Network:
    """The operator's machine has the bridge and the DNS server."""

    def __init__(self, folder, stack):
        self.folder, self.stack, self.machines, self.names = folder, stack, [], {}
        (folder / "bin").mkdir()
        (folder / "bin/witan").symlink_to(harness.require_witan())
        (folder / "resolv.conf").write_text("nameserver 10.9.0.200\noptions timeout:1\n")
        (folder / "names").write_text("")
        self.operator = Machine(self, "operator")
        self.operator.site.run("ip link add eth0 address 02:00:00:00:00:01 type bridge", "ip link set eth0 up")
        self.operator.move(200)
        self.serve_dns()

    def serve_dns(self, flags=""):
        """Starts or replaces the DNS server."""
        if self.operator.process:
            self.operator.kill()
        self.operator.start("dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --no-hosts --local=/#/ "
                            f"--addn-hosts={self.folder}/names {flags}")
        self.operator.logs("/names")

    def add(self, *names, kind=Machine):
        for name in names:
            machine = kind(self, name)
            self.machines.append(machine)
            namespace = f"/proc/{os.getpid()}/fd/{machine.site.namespace}"
            machine.link = f"to-{name if len(name) <= 12 else len(self.machines)}"  # Linux allows 15 characters
            self.operator.site.run(f"ip link add {machine.link} type veth peer name eth0 netns {namespace}",
                                   f"ip link set {machine.link} master eth0 up")
            machine.site.run("ip link set eth0 up")
            machine.move(len(self.machines))
        return self.machines[-len(names):]

    def cut(self, machine):
        """All packets from and to the machine vanish."""
        self.operator.site.run(f"ip link set {machine.link} nomaster")

    def heal(self, machine):
        self.operator.site.run(f"ip link set {machine.link} master eth0")

    def narrow(self, machine, rate):
        """Limits the bandwidth from and to the machine."""
        for site, link in ((self.operator.site, machine.link), (machine.site, "eth0")):
            site.run(f"tc qdisc replace dev {link} root tbf rate {rate} burst 16k latency 400ms")

    def publish(self, machines, name=SEED):
        """Makes `name` the name of these machines."""
        reads = self.operator.log().count("/names")
        self.names[name] = "".join(f"{one.address} {name}\n" for one in machines)
        (self.folder / "names").write_text("".join(self.names.values()))
        self.operator.process.send_signal(signal.SIGHUP)
        self.operator.site.run("ip neighbour flush dev eth0")
        eventually(lambda: self.operator.log().count("/names") > reads)

    def found(self, flags=""):
        members = self.add("n1", "n2", "n3")
        self.publish(members)
        self.operator.run(f"witan init cluster.secret --seeds {SEED} --founders n1,n2,n3")
        for member in members:
            member.serve(flags)
        self.settles(members)
        return members

    def settles(self, members, operator=None):
        """Waits until exactly these machines are healthy voters, and returns the status."""
        def status():
            found = json.loads((operator or self.operator).witan("status", "--json"))
            assert [one["name"] for one in found["members"]] == [one.name for one in members], found
            return found["voters"] == len(members) and found

        return eventually(status, 60, ignoring=AssertionError)


@contextlib.contextmanager
def network_in(folder):
    with contextlib.ExitStack() as stack:
        network = Network(folder, stack)
        open_networks.append(network)
        stack.callback(open_networks.remove, network)
        yield network
