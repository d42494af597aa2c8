"""A healthy member whose applications fail, each in another way. Real commands write all their keys."""

import contextlib

import consul_server
import harness
from clients import placements, task_queues
from clients.commands import witan
from waiting import eventually


def register(server, service, instance, status):
    check = {"TTL": "1h", "Status": status}
    server.put("/v1/agent/service/register", {"Name": service, "ID": instance, "Check": check})


@contextlib.contextmanager
def started(folder):
    """Yields the member. Its function repair() removes all failures."""
    with contextlib.ExitStack() as stack:
        server = stack.enter_context(consul_server.cluster(1, folder / "cluster"))[0]

        def start(*words):
            argv = [harness.witan_binary(), *map(str, words), "--endpoints", server.endpoint]
            return stack.enter_context(harness.RunningProcess(argv, interactive=False))

        def push(text):
            (folder / "pushed").write_text(text)
            witan("config", "push", "--create", "/shop/limits", folder / "pushed", endpoints=server.endpoint)

        for instance, status in {"web1": "critical", "web2": "passing", "pay1": "critical", "api1": "warning"}.items():
            register(server, instance[:-1], instance, status)
        repaired = folder / "repaired"
        queue = stack.enter_context(contextlib.closing(task_queues.Queue(server.endpoint, "/shop/Mail")))
        queue("submit", "ann", "--id", "welcome", "--attempts", "1")
        queue.join("w", f"test -e {repaired}")
        placement = stack.enter_context(placements.Placement(server.endpoint, "/shop/db", folder))
        placement("create", "--partitions 2 --replicas 1")
        placement.join("a", script=f'test "$WITAN_PARTITION" = 0 -o -e {repaired} || exit 1')
        push("bad")
        start("config", "follow", "/shop/limits", folder / "limits", "--check", 'grep good "$WITAN_CONFIG_CANDIDATE"')
        eventually(lambda: queue.tasks()["welcome"]["state"] == "failed")
        placement.until(lambda status: sorted(placements.replicas(status).values()) == ["error", "primary"])
        eventually(lambda: "problem" in witan("get", "--prefix", "/shop/limits/state/", endpoints=server.endpoint))

        def repair():
            repaired.touch()
            for instance in ("web1", "pay1"):
                server.put(f"/v1/agent/check/pass/service:{instance}")
            queue("retry", "welcome")
            placement("reset")
            push("good")

        server.repair = repair
        yield server
