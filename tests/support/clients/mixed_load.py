"""Load through all three APIs, by clients that keep a lease or a session while members restart."""

import contextlib
import http.client
import itertools
import threading

import grpc
import kazoo.client
import kazoo.exceptions

import client
import load
from waiting import eventually

TTL_S = 10


class Holder(threading.Thread):
    """Holds a key by a session, and writes numbered keys. A subclass has step(), check() and close()."""

    transient = ()  # errors of a member that restarts

    def __init__(self, members):
        super().__init__(daemon=True)
        self.members, self.written, self.error = members, set(), None
        self.stopping = threading.Event()

    def run(self):
        try:
            for number in itertools.count():
                with contextlib.suppress(*self.transient):
                    self.step(str(number), self.members[number % len(self.members)])
                    self.written.add(str(number))
                if self.stopping.wait(0.02):
                    return
        except Exception as error:  # noqa: BLE001 - raised again on the test's thread
            self.error = error

    def count(self):
        if self.error:
            raise self.error
        return len(self.written)

    def close(self):
        self.stopping.set()


class EtcdHolder(Holder):
    transient = (grpc.RpcError,)

    def __init__(self, members):
        super().__init__(members)
        with client.Client(members[0].endpoint) as etcd:
            self.lease = etcd.call("LeaseGrant", TTL=TTL_S).ID

    def step(self, name, member):
        with client.Client(member.endpoint, 1) as etcd:
            assert all(answer.TTL > 0 for answer in etcd.keep_alive(self.lease)), "the lease has ended"
            etcd.put(b"leased/" + name.encode(), lease=self.lease)

    def check(self, member):
        with client.Client(member.endpoint) as etcd:
            assert self.written <= {kv.key.decode().removeprefix("leased/") for kv in etcd.prefix(b"leased/").kvs}


class ZooKeeperHolder(Holder):
    transient = (kazoo.exceptions.ConnectionLoss,)

    def __init__(self, members):
        super().__init__(members)
        self.kazoo = kazoo.client.KazooClient(",".join(member.zookeeper_listen for member in members), timeout=TTL_S)
        self.kazoo.start()
        self.kazoo.create("/znodes")
        self.session = self.kazoo.client_id

    def step(self, name, _member):
        self.kazoo.create(f"/znodes/{name}", ephemeral=True)

    def check(self, _member):
        assert self.written <= set(self.kazoo.get_children("/znodes"))
        assert self.kazoo.client_id == self.session

    def close(self):
        super().close()
        self.kazoo.stop()
        self.kazoo.close()


class ConsulHolder(Holder):
    """Also creates a new session in every step, because only that needs feature level 4."""

    transient = (OSError, http.client.HTTPException)

    def __init__(self, members):
        super().__init__(members)
        self.session = members[0].put("/v1/session/create", {"TTL": f"{TTL_S}s"}).json["ID"]

    def step(self, name, member):
        def put(path, body=None):
            answer = member.call("PUT", f"/v1/{path}", body)
            if answer.status >= 500 and "feature level" not in answer.text:
                raise ConnectionError(answer.text)
            return answer.json

        put(f"session/renew/{self.session}")
        put("session/destroy/" + put("session/create", {"TTL": "60s"})["ID"])
        assert put(f"kv/locks/{name}?acquire={self.session}")

    def check(self, member):
        entries = member.get("/v1/kv/locks/?recurse").json
        assert self.written <= {e["Key"].removeprefix("locks/") for e in entries if e.get("Session") == self.session}


@contextlib.contextmanager
def running(members):
    """Yields a function that waits for further writes through every API. Checks all writes and sessions at the end."""
    with contextlib.ExitStack() as stack:
        kinds = [EtcdHolder, ZooKeeperHolder, ConsulHolder]
        holders = [stack.enter_context(contextlib.closing(kind(members))) for kind in kinds]
        writers = stack.enter_context(load.Load([member.endpoint for member in members], 3, 1))
        for holder in holders:
            holder.start()

        def progress():
            goals = {holder: holder.count() + 60 for holder in holders}  # longer than a comparison of the digests
            writers.wait_for_more(100)
            eventually(lambda: all(holder.count() >= goal for holder, goal in goals.items()), 60)

        progress()
        yield progress
        progress()
        writers.stop()
        for member in members:
            events = load.history(member.endpoint)
            load.judge(writers.writes(), [event for event in events if event.kv.key.startswith((b"once/", b"count/"))])
        for holder in holders:
            holder.stopping.set()
            holder.join()
            print(f"{type(holder).__name__}: {holder.count()} writes")
            for member in members:
                holder.check(member)
        print(f"etcd writes: {load.totals(writers.writes())}")
