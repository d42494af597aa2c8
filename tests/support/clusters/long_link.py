"""Moves a machine of machines.py far away. Threads delay its frames, because not every kernel has netem. Needs root."""

import fcntl
import os
import select
import struct
import threading
import time
from collections import deque

TUNSETIFF, IFF_TAP, IFF_NO_PI = 0x400454CA, 0x2, 0x1000


def _open_tap(network, name, bridge):
    with network.operator.site:
        tap = os.open("/dev/net/tun", os.O_RDWR)
    network.stack.callback(os.close, tap)
    fcntl.ioctl(tap, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TAP | IFF_NO_PI))
    network.operator.site.run(f"ip link set {name} master {bridge} up")
    return tap


class LongLink:
    """Adds `round_trip_s` between `machine` and all other machines, until the network ends. Connections stay open.

    While `is_mute` is set, the machine still receives frames, but its own frames vanish.
    """

    def __init__(self, machine, round_trip_s):
        self.round_trip_s, self.is_mute = round_trip_s, False
        self._ended = threading.Event()
        network = machine.network
        bridge = f"far{network.machines.index(machine)}"
        network.operator.site.run(f"ip link add {bridge} up type bridge")
        near, self._far = _open_tap(network, f"{bridge}-near", "eth0"), _open_tap(network, f"{bridge}-far", bridge)
        for ends in ((near, self._far), (self._far, near)):
            thread = threading.Thread(target=self._carry, args=ends, daemon=True)
            thread.start()
            network.stack.callback(thread.join)
        network.stack.callback(self._ended.set)
        network.operator.site.run(f"ip link set {machine.link} master {bridge}")

    def _carry(self, source, target):
        frames = deque()  # pairs of the time of arrival and the frame
        poll = select.poll()
        poll.register(source, select.POLLIN)
        while not self._ended.is_set():
            wait_s = max(0, frames[0][0] - time.monotonic()) if frames else 0.1
            if poll.poll(wait_s * 1000):
                frame = os.read(source, 1 << 16)
                if not (self.is_mute and source == self._far):
                    frames.append((time.monotonic() + self.round_trip_s / 2, frame))
            while frames and frames[0][0] <= time.monotonic():
                os.write(target, frames.popleft()[1])
