"""Runs `witan task` on one queue."""

import json
import subprocess

import harness
from waiting import eventually

LIMIT_S = 60


class Queue:
    """Runs the commands of one queue."""

    def __init__(self, endpoints, name, program=None):
        self.program = program or harness.require_witan()
        self.endpoints = endpoints
        self.name = name
        self.workers = []

    def witan(self, *words, code=0, data=b""):
        done = subprocess.run([self.program, *words, "--endpoints", self.endpoints], input=data,
                              capture_output=True, timeout=LIMIT_S)
        assert done.returncode == code, done.stdout + done.stderr
        return done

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

    def work(self, script, *flags):
        self.workers.append(harness.RunningProcess(
            [self.program, "task", "work", self.name, "--endpoints", self.endpoints, *flags, "--",
             "sh", "-c", script], interactive=False))
        return self.workers[-1]

    def close(self):
        for worker in self.workers:
            worker.close()
