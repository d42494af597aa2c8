"""Faults of a machine of machines.py that last as long as a `with` block, and close no connection. Needs root.

    with lasting_faults.cut_off(leader, cluster.members) as hits:
        ...
        assert hits() > 0

Each fault yields a function that shows its effect so far: the number of dropped packets, waiting syncs or stopped
threads. Call the function within the block. Faults can overlap.
"""

import contextlib
import itertools
import json
import pathlib
import shutil
import signal
import subprocess

import built_once
import harness

LARGEST_PASSING_BYTES = 1400
DISK_SOURCE = pathlib.Path(__file__).with_name("hanging_disk.c")
_table_numbers = itertools.count()


@contextlib.contextmanager
def _dropping(victim, others, condition=""):
    """Drops IP packets between the victim and `others`, in both directions. None stands for all machines.

    The bridge drops them, so no sender gets an error. ARP still works, as for a machine behind a router.
    """
    bridge, table = victim.network.operator, f"bridge fault{next(_table_numbers)}"
    peers = "0.0.0.0/0" if others is None else f"{{ {', '.join(one.address for one in others if one is not victim)} }}"
    rules = "".join(f"ip saddr {sender} ip daddr {receiver} {condition} counter name dropped drop\n"
                    for sender, receiver in ((victim.address, peers), (peers, victim.address)))
    chains = "".join(f"chain {hook} {{\ntype filter hook {hook} priority 0\n{rules}}}\n"
                     for hook in ("prerouting", "output"))

    def dropped():
        listed = json.loads(bridge.run(f"nft --json list counter {table} dropped"))
        return listed["nftables"][-1]["counter"]["packets"]

    bridge.execute("nft", "--file", "-", stdin=f"table {table} {{\ncounter dropped {{}}\n{chains}}}\n")
    try:
        yield dropped
    finally:
        bridge.run(f"nft delete table {table}")


def silent(victim):
    """All packets from and to the machine vanish, as after a loss of power."""
    return _dropping(victim, None)


def cut_off(victim, others):
    """The machine and `others` do not reach each other. All further machines still reach both."""
    return _dropping(victim, others)


def dropping_large_packets(victim, others=None):
    """The path to `others` passes only small packets, as with a wrong MTU. So heartbeats pass, and large values not."""
    return _dropping(victim, others, f"meta length > {LARGEST_PASSING_BYTES}")


def lossy(victim, others=None, percent=20):
    """The path to `others` loses this share of the packets in each direction, at random."""
    return _dropping(victim, others, f"numgen random mod 100 < {percent}")


@contextlib.contextmanager
def frozen(victim):
    """Stops the machine's program. Its kernel still accepts connections, and acknowledges data."""
    process = victim.process

    def stopped_threads():
        threads = pathlib.Path(f"/proc/{process.pid}/task").iterdir()
        return sum((thread / "stat").read_text().rpartition(") ")[2][0] == "T" for thread in threads)

    harness.pause(process)
    try:
        yield stopped_threads
    finally:
        process.send_signal(signal.SIGCONT)


def prepare_disk(machine):
    """Makes hanging_disk() possible from the next start of the machine's program on."""
    def build(folder):
        subprocess.run(["gcc", "-O1", "-Wall", "-Werror", DISK_SOURCE, "-o", folder / "hanging_disk"], check=True)

    machine.launcher = str(built_once.folder(build, [shutil.which("gcc")], DISK_SOURCE.read_text()) / "hanging_disk")


@contextlib.contextmanager
def hanging_disk(victim):
    """No fsync or fdatasync of the machine's program returns. Reads and buffered writes still work."""
    assert victim.launcher, "call prepare_disk() before the machine's program starts"
    switch = victim.folder / "disk-hangs"
    switch.write_bytes(b"")
    try:
        yield lambda: switch.stat().st_size
    finally:
        switch.unlink()
