"""One copy of the shop of examples/shop.py, with all other recipes of the Python package. Usage: application.py ADDRESS

The program creates each long-lived object once, and repairs none. It repeats only single calls.
"""

import contextlib
import os
import signal
import sys
import time

import shop
import witan
from journal import HOST, PAUSE_S, for_ever, new_name, record, repeat

ADDRESS, PORT, ID = sys.argv[1], 7000, os.environ["ID"]
COPIES, PERMITS = 3, 2
HOLD_S = 0.7  # three copies then need more than PAUSE_S, so that a lock always has a waiter
WAIT_S = 15


class Copy:
    def __init__(self, client):
        self.client, self.session = client, client.session()
        self.registration = self.session.register("shop", witan.Instance(ADDRESS, PORT, id=ID))
        self.group = client.join_group("/shop/copies", address=HOST)
        self.price = self.session.config("/shop/price", shop.parse_price, program=HOST, timeout=None)
        self.cache = client.cache("/shop/beats/", timeout=None)
        self.shops = client.service("shop", guard=witan.ServiceGuard(), timeout=None)
        self.counter = self.session.counter("/shop/counter")
        self.election = self.session.election("/shop/leader")
        self.orders = self.session.queue("/shop/orders")
        self.node = self.session.messenger("/shop/group", id=ID, listen=f"{ADDRESS}:{PORT}")
        self.node.handler("price")(lambda _: str(self.price.value))
        self.node.start()

    def run(self):
        for step in (self.write, self.count, self.look, self.talk, self.lock, self.share, self.take_permit, self.meet):
            for_ever(repeat, step, witan.Error)
        for_ever(self.listen)
        with self.election.candidate(HOST)(self.lead) as candidate, \
                self.orders.worker(name=HOST, capacity=2)(self.fill) as worker:
            while not candidate.wait(1) and not worker.wait(1):
                pass

    def lead(self, lead):
        begun = time.monotonic()
        while not lead.stop.wait(PAUSE_S):
            self.record_holding("lead", begun, lead)
            with contextlib.suppress(witan.Error):
                shop.take_order(self.client, self.orders, lead, sys.maxsize)

    def fill(self, order):
        while not order.stop.is_set():
            begun = time.monotonic()
            try:
                reply = self.node.call("price", to=self.shops.pick().id, timeout=1)
            except witan.Error:
                order.stop.wait(PAUSE_S)
                continue
            key = f"/shop/receipts/{order.id}"
            try:
                order.completion().put(key, reply.body).commit()
            except witan.Error as error:
                raise witan.Retry(WAIT_S, str(error)) from error
            record("fill", begun, key=key, once=order.id)
            return

    def write(self, begun):
        key = f"/shop/writes/{new_name()}"
        revision = self.client.transaction().put(key, "").put(f"/shop/beats/{HOST}", key).commit()
        record("write", begun, key=key)
        self.cache.wait_for(revision, WAIT_S)
        if (beat := self.cache.get(f"/shop/beats/{HOST}")) and beat.value == key.encode():
            record("cache", begun)

    def count(self, begun):
        record("count", begun, once=self.counter.add())

    def look(self, begun):
        record("price", begun, price=self.price.value)
        view = self.group.view
        if view.index is not None and len(view.members) == COPIES and self.group.age < 10:
            record("group", begun - self.group.age)
        # A restore can bring back the ids from before a scale-in. These never register again, so the guard keeps them.
        kept = {each.id for each in self.shops.condition.kept}
        if sum(each.id not in kept for each in self.shops.instances) == COPIES:
            record("discover", begun - self.shops.age)

    def talk(self, begun):
        self.node.gather("price", need="all", count=COPIES, timeout=5)
        record("gather", begun)
        self.node.broadcast("time", str(begun))

    def listen(self):
        for event in self.node.events():
            if event.kind == "broadcast":
                record("broadcast", float(event.body))

    def lock(self, _):
        self.hold("lock", self.session.lock("/shop/lock", WAIT_S))

    def share(self, _):
        self.hold("read lock", self.session.read_lock("/shop/shared", WAIT_S), name="shared", share=1 / COPIES)
        self.hold("write lock", self.session.write_lock("/shop/shared", WAIT_S), name="shared")

    def take_permit(self, _):
        self.hold("permit", self.session.semaphore("/shop/permits", PERMITS, WAIT_S), share=1 / PERMITS)

    def meet(self, begun):
        with self.session.barrier("/shop/gate").hold(WAIT_S), \
                self.session.double_barrier("/shop/meeting", COPIES, WAIT_S) as meeting:
            meeting.leave(WAIT_S)
        self.session.barrier("/shop/gate").wait(WAIT_S)
        record("barriers", begun)

    def hold(self, what, holding, **fields):
        with holding:
            begun = time.monotonic()
            time.sleep(HOLD_S)
            self.record_holding(what, begun, holding, **fields)

    @staticmethod
    def record_holding(what, begun, holding, name=None, share=1):
        """Reads the time before the promise, so that a pause of the process cannot prolong the recorded span."""
        now = time.monotonic()
        if holding.remaining > 0:
            record(what, begun, now, held=name or what, share=share, token=holding.fencing_token)


signal.signal(signal.SIGTERM, signal.default_int_handler)
with contextlib.suppress(KeyboardInterrupt):
    Copy(witan.Client.from_context(keep_trying=True)).run()
