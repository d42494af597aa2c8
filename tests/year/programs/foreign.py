"""Unmodified clients of the three APIs: etcdctl, kazoo and python-consul. Each writes a key under a lock of its API.

The environment is that of `witan context show --env`. Consul's client uses the agent of its machine.
"""

import os
import signal
import subprocess
import time

import consul
from journal import for_ever, new_name, record, repeat
from kazoo.client import KazooClient
from kazoo.exceptions import EXCEPTIONS, KazooException
from kazoo.protocol.states import KeeperState

HOLD_S, WAIT_S = 0.7, 15
QUOTA_EXCEEDED = -125


def use_etcd(begun):
    key = f"/legacy/writes/{new_name()}"
    # SIGTERM lets etcdctl leave the queue. The key of a killed waiter would make the next waiter time out, for ever.
    limited = ["timeout", "--foreground", "--kill-after=5", str(WAIT_S), "etcdctl"]
    subprocess.run([*limited, "lock", "--ttl=10", "/legacy/etcd-lock", "etcdctl", "put", key, "x"], check=True,
                   capture_output=True)
    record("etcd", begun, key=key)
    time.sleep(3)  # two processes with their handshakes cost as much as all other clients


def use_zookeeper(_):
    lock = zookeeper.Lock("/legacy/zookeeper-lock")
    zookeeper.ensure_path(lock.path)
    try:
        if not lock.acquire(timeout=WAIT_S):
            return
        begun, key = time.monotonic(), f"/legacy/{new_name()}"
        time.sleep(HOLD_S)
        held_until = time.monotonic()
        fenced = zookeeper.transaction()
        fenced.check(f"{lock.path}/{lock.node}", 0)
        fenced.create(key)
        if fenced.commit() == [True, key]:
            record("zookeeper", begun, key=key)
            record("zookeeper lock", begun, held_until, held="zookeeper", share=1)
    finally:
        remove_places(lock)


def remove_places(lock):
    """kazoo leaves a znode behind if the connection breaks during a release or a timeout."""
    while True:
        try:
            for name in zookeeper.get_children(lock.path):
                if name.startswith(lock.prefix):
                    zookeeper.delete(f"{lock.path}/{name}")
            return
        except KazooException:
            time.sleep(1)


def keep_zookeeper(_):
    """kazoo closes itself for good when the name of its servers does not resolve."""
    time.sleep(5)
    if zookeeper.client_state == KeeperState.CLOSED:
        zookeeper.start_async()


def use_consul(_):
    session = agent.session.create(ttl=10, lock_delay=0)
    try:
        if not agent.kv.put("legacy/lock", "", acquire=session):
            return
        begun, key = time.monotonic(), f"legacy/{new_name()}"
        time.sleep(HOLD_S)
        held_until = time.monotonic()
        if agent.kv.put(key, "x"):
            record("consul", begun, key=f"/consul/{key}")
        if agent.kv.get("legacy/lock", consistency="consistent")[1].get("Session") == session:
            record("consul lock", begun, held_until, held="consul", share=1)
    finally:
        agent.session.destroy(session)


EXCEPTIONS.setdefault(QUOTA_EXCEEDED, KazooException)  # kazoo 2.8 hangs on an error code that it does not know
login = os.environ["ETCDCTL_USER"]
zookeeper = KazooClient("witan.example.net:2181", use_ssl=True, ca="legacy.context", auth_data=[("digest", login)],
                        connection_retry={"max_tries": -1, "max_delay": 5})
zookeeper.start_async()
agent = consul.Consul()
for_ever(repeat, use_etcd, subprocess.SubprocessError)
for_ever(repeat, use_zookeeper, KazooException)
for_ever(repeat, keep_zookeeper, KazooException)
for_ever(repeat, use_consul, (consul.ConsulException, OSError))
signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
signal.pause()
