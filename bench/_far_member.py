"""The time of a write at a member that is far from the leader and its quorum, for Witan and for etcd. Needs root.

Both clusters run on the same three machines, and their writes alternate. The client is on the far machine, and uses the
JSON gateway over one connection. Witan is the recommended cluster; etcd has neither TLS nor access control.
"""

import base64
import http.client
import json
import pathlib
import random
import shlex
import ssl
import statistics
import tempfile
import time
from typing import Any

import _servers  # noqa: F401 (makes tests/support importable)
from clusters.long_link import LongLink
from clusters.machines import Machine, network_in
from clusters.recommended import ETCD_PORT, Recommended
from waiting import eventually

ROUND_TRIP_S = 0.15
HEARTBEAT_S = 0.1
WARM_UP_WRITES, WRITES = 2, 17
RIVAL_CLIENT_PORT, RIVAL_PEER_PORT = 12379, 12380


class _Gateway:
    """A connection to a member from the member's own machine."""

    def __init__(self, machine: Machine, port: int, tls: ssl.SSLContext | None = None) -> None:
        host = str(machine.address)
        self._connection = (http.client.HTTPSConnection(host, port, timeout=10, context=tls) if tls
                            else http.client.HTTPConnection(host, port, timeout=10))
        machine.network.stack.callback(self._connection.close)
        with machine.inside():
            self._connection.connect()
        self._connection.auto_open = 0  # a new connection would start outside the machine

    def call(self, path: str, **fields: str) -> dict[str, Any]:
        self._connection.request("POST", f"/v3/{path}", json.dumps(fields).encode())
        response = self._connection.getresponse()
        body = response.read()
        if response.status != http.HTTPStatus.OK:
            raise RuntimeError(f"{path} failed with status {response.status}: {body!r}")
        return dict(json.loads(body))

    def leads(self) -> bool:
        status = self.call("maintenance/status")
        return bool(status.get("leader") == status["header"]["member_id"])


def _start_etcd(program: str, machines: list[Machine]) -> None:
    founders = ",".join(f"{one.name}=http://{one.address}:{RIVAL_PEER_PORT}" for one in machines)
    for one in machines:
        clients, peers = (f"http://{one.address}:{port}" for port in (RIVAL_CLIENT_PORT, RIVAL_PEER_PORT))
        one.spawn(f"{shlex.quote(program)} --name {one.name} --initial-cluster {founders} "
                  f"--listen-client-urls {clients} --advertise-client-urls {clients} "
                  f"--listen-peer-urls {peers} --initial-advertise-peer-urls {peers}", "etcd.log")


def _leader_of(members: list[_Gateway]) -> int:
    leaders = eventually(lambda: [place for place, one in enumerate(members) if one.leads()], 20, "there is no leader")
    return int(leaders[0])


def _checked_write(far: _Gateway, leader: _Gateway, number: int) -> float:
    """Returns the seconds of a put. Afterwards, the same leader must have the value at the acknowledged revision."""
    key, value = (base64.b64encode(text).decode() for text in (b"/far", b"%d" % number))
    time.sleep(random.uniform(0, HEARTBEAT_S))  # a fixed pause could fall into step with the heartbeats
    begun = time.perf_counter()
    revision = far.call("kv/put", key=key, value=value)["header"]["revision"]
    took = time.perf_counter() - begun
    found = [(one["value"], one["mod_revision"]) for one in leader.call("kv/range", key=key).get("kvs", [])]
    if found != [(value, revision)]:
        raise RuntimeError(f"{value} was acknowledged at revision {revision}, but the leader has {found}")
    if not leader.leads():
        raise RuntimeError("the leader has changed during the measurement; repeat it on a quiet machine")
    return took


def measure(etcd_program: str) -> tuple[float, float]:
    """Returns the median seconds of a write for Witan, and for the etcd at the absolute path `etcd_program`."""
    with tempfile.TemporaryDirectory() as folder, network_in(pathlib.Path(folder)) as network:
        cluster = Recommended(network, 3, start=False)
        _start_etcd(etcd_program, cluster.members)
        cluster.start()
        witan = [_Gateway(one, ETCD_PORT, cluster.operator.tls()) for one in cluster.members]
        etcd = eventually(lambda: [_Gateway(one, RIVAL_CLIENT_PORT) for one in cluster.members], 20,
                          "etcd has not started", ignoring=OSError)
        witan_leader, etcd_leader = _leader_of(witan), _leader_of(etcd)
        far = min({0, 1, 2} - {witan_leader, etcd_leader})
        LongLink(cluster.members[far], ROUND_TRIP_S)
        witan_times, etcd_times = [], []
        for number in range(WARM_UP_WRITES + WRITES):
            witan_times.append(_checked_write(witan[far], witan[witan_leader], number))
            etcd_times.append(_checked_write(etcd[far], etcd[etcd_leader], number))
        return statistics.median(witan_times[WARM_UP_WRITES:]), statistics.median(etcd_times[WARM_UP_WRITES:])
