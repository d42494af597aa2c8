"""10,000 tasks end exactly once while workers, their leader and the cluster's leader are killed and paused."""

import json
import signal
import subprocess

import pytest

import harness
import library_package
from clients.cluster_clients import Members, retried

TASKS = 10_000
LIMIT_S = 120


@pytest.fixture(scope="module")
def runner(tmp_path_factory):
    directory = tmp_path_factory.mktemp("task-runner")
    library_package.install(directory / "prefix")
    library_package.compile_program(directory / "prefix", library_package.PROGRAMS / "task_runner.cc",
                                    directory / "task_runner")
    return directory / "task_runner"


class Crew:
    """The processes of one queue."""

    def __init__(self, runner, cluster):
        self.runner = runner
        self.cluster = cluster
        self.members = Members(cluster)
        self.processes = {}

    def start(self, *words):
        self.processes[words[1]] = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", self.runner, self.cluster.endpoints, *words])
        return self.processes[words[1]]

    def add_worker(self):
        self.start("work", f"w{len(self.processes)}")

    def objects(self, *words):
        done = subprocess.run([harness.require_witan(), *words, "--json", "--endpoints", self.cluster.endpoints],
                              capture_output=True, text=True, timeout=LIMIT_S)
        return [json.loads(line) for line in done.stdout.splitlines()]

    def workers(self):
        """The leader is the first one."""
        return self.objects("task", "list", "/q", "--workers")

    def disturb_worker(self, index, how):
        def find():
            workers = self.workers()
            return len(workers) >= 2 and workers[index]["name"]

        name = retried(find, LIMIT_S, "the workers do not register")
        self.processes[name].send_signal(how)
        if how == signal.SIGKILL:
            self.add_worker()
        retried(lambda: (names := [w["name"] for w in self.workers()]) and name not in names, LIMIT_S,
                   "the worker's lease does not end")
        self.processes[name].send_signal(signal.SIGCONT)

    def disturb_server(self, how):
        leader = self.members.leader(LIMIT_S)
        leader.kill() if how == signal.SIGKILL else leader.pause()
        self.members.leader(LIMIT_S, among=[s for s in self.cluster.servers if s is not leader])
        leader.start().wait_ready() if how == signal.SIGKILL else leader.resume()

    def close(self):
        for process in self.processes.values():
            process.kill()
            process.wait()
        self.members.close()


@pytest.mark.long
def test_exit_in_a_handler_ends_the_process_and_returns_the_task(runner, make_cluster):
    crew = Crew(runner, make_cluster(1))
    try:
        assert crew.start("submit", "1", "2").wait(LIMIT_S) == 0
        assert crew.start("exit", "quitter").wait(LIMIT_S) == 7
        crew.add_worker()
        (task,) = crew.objects("task", "wait", "/q", "1")
        assert (task["state"], task["error"]) == ("done", "the worker quitter died or lost its session")
    finally:
        crew.close()


@pytest.mark.long
@pytest.mark.parametrize("kind", ["witan", pytest.param("etcd", marks=pytest.mark.soak)])
def test_ten_thousand_tasks_end_exactly_once_under_faults(runner, make_cluster, kind):
    crew = Crew(runner, make_cluster(3, kind=kind))
    try:
        for _ in range(3):
            crew.add_worker()
        faults = [(how, index) for how in (signal.SIGKILL, signal.SIGSTOP) for index in (0, -1, None)]
        for number, (how, index) in enumerate(faults):
            # Each fault meets a fresh share of the tasks, however fast the machine is.
            submitter = crew.start("submit", str(TASKS * number // 6), str(TASKS * (number + 1) // 6))
            retried(lambda s=submitter: s.poll() is not None or any(w["running"] for w in crew.workers()), LIMIT_S,
                       "no task starts")
            crew.disturb_server(how) if index is None else crew.disturb_worker(index, how)
            assert submitter.wait(LIMIT_S) == 0
        assert crew.objects("task", "wait", "/q") == [{"done": TASKS, "failed": 0, "cancelled": 0}]

        # A second completion would raise the version of the result and of the handler's own key.
        results = {e["key"]: (e["value"], e["version"], e["mod_revision"])
                   for e in crew.objects("get", "--prefix", "/q/results/")}
        assert {key: found[:2] for key, found in results.items()} == \
               {f"/q/results/{n}": (f"data {n}", 1) for n in range(TASKS)}
        effects = {e["key"]: (e["version"], e["mod_revision"]) for e in crew.objects("get", "--prefix", "/effects/")}
        assert effects == {f"/effects/{n}": (1, results[f"/q/results/{n}"][2]) for n in range(0, TASKS, 2)}
        assert any("died" in task.get("error", "") for task in crew.objects("task", "list", "/q"))
    finally:
        crew.close()
