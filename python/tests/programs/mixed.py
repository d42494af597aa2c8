"""A program of test_python_mixed.py; mixed.cc does the same. Usage: mixed.py ENDPOINTS ID"""

import contextlib
import sys
import time

import witan

client, name = witan.Client(sys.argv[1]), sys.argv[2]
session = client.session(ttl=3)


def count(holding, key):
    """Only the holding protects the increment, so a second holder would make the value less than the version."""
    old = client.get(key)
    number = int(old.value) + 1 if old else 1
    holding.transaction().put(key, str(number)).put(f"/seen{key}/{name}", "").commit()


node, me = session.messenger("/group", id=name, concurrency=1), session.participant("/placement", id=name)
me.handler(node, "count")(lambda request, role: count(role, f"/counts/{role.partition}"))
node.handler("name")(lambda request: name)
node.start()


@session.queue("/queue").worker(capacity=4)
def worker(task):
    task.completion().put(f"/receipts/{task.id}", name).commit()


with worker, me.transitions()(lambda step: None):
    while True:
        with contextlib.suppress(witan.Error), session.lock("/lock") as lock:
            count(lock, "/counts/lock")
        time.sleep(0.02)
