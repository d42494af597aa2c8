"""Each fault of lasting_faults.py has its stated effect and no other, and ends with its block."""

import socket
import sys

import pytest

from clusters import lasting_faults, machines
from waiting import eventually

ECHO = """
import os, socket
port, file = socket.socket(type=socket.SOCK_DGRAM), os.open("file", os.O_CREAT | os.O_WRONLY)
port.bind(("", 7))
print("listening", flush=True)
while True:
    message, sender = port.recvfrom(2000)
    if message == b"sync":
        os.fdatasync(file)
    port.sendto(message, sender)
"""
LARGE = b"x" * 1450
FAULTS = {
    "silent": (lambda victim, peer: lasting_faults.silent(victim), ()),
    "cut": (lambda victim, peer: lasting_faults.cut_off(victim, [victim, peer]), ("bystander",)),
    "large": (lambda victim, peer: lasting_faults.dropping_large_packets(victim, [peer]),
              ("bystander", "small", "sync")),
    "frozen": (lambda victim, peer: lasting_faults.frozen(victim), ()),
    "disk": (lambda victim, peer: lasting_faults.hanging_disk(victim), ("bystander", "small", "large")),
}


@pytest.fixture(scope="module")
def hosts(tmp_path_factory):
    with machines.network_in(tmp_path_factory.mktemp("faults")) as network:
        victim, peer, bystander = network.add("victim", "peer", "bystander")
        (victim.folder / "echo.py").write_text(ECHO)
        lasting_faults.prepare_disk(victim)
        victim.start(f"{sys.executable} echo.py")
        victim.logs("listening")
        yield victim, peer, bystander


def is_answered(sender, victim, message, timeout_s):
    with sender.inside(), socket.socket(type=socket.SOCK_DGRAM) as port:
        port.settimeout(timeout_s)
        port.sendto(message, (victim.address, 7))
        try:
            return port.recv(2000) == message
        except TimeoutError:
            return False


@pytest.mark.parametrize("name", FAULTS)
def test_fault_stops_only_the_stated_traffic(hosts, name):
    victim, peer, bystander = hosts
    fault, working = FAULTS[name]
    probes = {"bystander": (bystander, LARGE), "small": (peer, b"x"), "large": (peer, LARGE), "sync": (peer, b"sync")}
    with fault(victim, peer) as hits:
        for probe, (sender, message) in probes.items():
            assert is_answered(sender, victim, message, 20 if probe in working else 0.1) == (probe in working), probe
        assert eventually(hits)
    assert all(is_answered(sender, victim, message, 20) for sender, message in probes.values())


def test_lossy_path_drops_its_share(hosts):
    victim, peer, _ = hosts
    with lasting_faults.lossy(victim, [peer]) as hits, peer.inside(), socket.socket(type=socket.SOCK_DGRAM) as port:
        for _ in range(500):
            port.sendto(b"x", (victim.address, 7))
        assert 50 < hits() < 270  # a fifth of the requests, and of the answers so far
