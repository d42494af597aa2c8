"""Runs `witan task` on one queue."""

import json

import harness
from clusters.hosts import host_of
from waiting import eventually

LIMIT_S = 60


class Queue:
    """Runs the commands of one queue. `target` is a Host, or the endpoints of a plain server."""

    def __init__(self, target, name, program=None):
        self.program = program or harness.require_witan()
        self.host = host_of(target)
        self.name = name
        self.workers = []

    @property
    def endpoints(self):
        return self.host.endpoints

    def witan(self, *words, code=0, data=b""):
        return self.host.execute(self.program, *words, *self.host.connection, code=code, stdin=data)

    def __call__(self, command, *words, **options):
        return self.witan("task", command, self.name, *words, **options)

    def tasks(self):
        return {task["id"]: task for task in map(json.loads, self("list", "--json").stdout.splitlines())}

    def worker_names(self):
        """The leader is the first one."""
        return [json.loads(line)["name"] for line in self("list", "--workers", "--json").stdout.splitlines()]

    def join(self, name, script, *flags):
        """Starts a worker, and waits for its registration."""
        worker = self.work(script, "--name", name, *flags)
        eventually(lambda: name in self.worker_names(), LIMIT_S)
        return worker

    def miss_ticks(self, schedule):
        """Makes the latest tick of a schedule due."""
        key = f"{self.name}/state/schedules/{schedule}"
        self.witan("put", key, json.dumps({**json.loads(self.witan("get", key).stdout), "last_ms": 0}))

    def keys(self):
        return self.witan("get", "--prefix", self.name + "/", "--json").stdout.splitlines()

    def work(self, script, *flags, env=None):
        self.workers.append(self.host.running(self.program, "task", "work", self.name, *self.host.connection, *flags,
                                              "--", "sh", "-c", script, env=env, interactive=False))
        return self.workers[-1]

    def close(self):
        for worker in self.workers:
            worker.close()
