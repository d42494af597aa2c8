"""The console on a large tree: the time until each page appears in Chromium, and the cost of an open page for writers.

One member has the keys and instances, a queue, a placement, a configuration, locks and a group.
"""

import argparse
import contextlib
import json
import pathlib
import statistics
import sys
import tempfile
import time
from collections.abc import Iterable, Iterator
from typing import Any

import _h2load
import _servers

import client
import consul_server
import h2raw
import harness
import protos
from clients import browser

# Each page with a text that shows that its data has arrived.
PAGES = {
    "cluster": "Healthy",
    "load": "/registry/pods/",
    "keys?prefix=/registry/pods/": "Next keys",
    "keys?search=0999999": "Name Value",
    "key?key=/written": "History",
    "services": "service-",
    "services?name=large": "are shown",
    "sessions": "/group/",
    "locks": "holds",
    "groups": "members",
    "tasks": "/queue",
    "tasks?name=/queue": "10,000 waiting",
    "placements": "/placement",
    "placements?name=/placement": "As primary",
    "configurations": "/configuration",
    "configurations?name=/configuration": "active",
}
SURVEYED_PAGES = ("load", "sessions", "locks", "groups", "tasks", "placements", "configurations")
SURVEY_LIFE_S = 15  # fifty times a survey of 0.3 s
# The pages that read most.
OPEN_PAGES = ("cluster", "load", "keys?search=0999999", "services", "locks")
PAGE_GOAL_S, COST_GOAL = 1.0, 0.05
LEASES = 100

Row = tuple[bytes, bytes, int]  # key, value, lease


def rows(options: argparse.Namespace) -> Iterator[Row]:
    """Half of the instances belong to one service, and each instance has a check."""
    for number in range(options.keys):
        yield b"/registry/pods/%07d" % (999_999 - number), b"v" * 256, 0
    for number in range(options.instances):
        service, node = b"large" if number % 2 else b"service-%d" % (number % 2000), number % 5000
        yield b"/witan/services/%s/node%d/i%d" % (service, node, number), b'{"address":"10.0.0.1","port":80}', 0
        yield b"/witan/checks/node%d/c%d" % (node, number), b'{"service_id":"i%d","status":"passing"}' % number, 0
    for number in range(10_000):
        yield b"/queue/state/tasks/%d" % number, b'{"format":1,"state":"waiting"}', 0
    for lease in range(1, LEASES + 1):
        yield b"/locks/%d/%x" % (lease // 2, lease), b"", lease
        yield b"/group/%x" % lease, b"10.0.0.1:80\n", lease
    yield b"/written", b"", 0


def store(etcd: Any, all_rows: Iterable[Row]) -> None:
    puts: list[dict[str, Any]] = []
    for count, (key, value, lease) in enumerate(all_rows):
        puts.append({"request_put": {"key": key, "value": value, "lease": lease}})
        if len(puts) == 128:
            _servers.progress(f"{count:,} keys")
            etcd.call("Txn", success=puts)
            puts = []
    etcd.call("Txn", success=puts)


def add_recipes(server: Any, folder: pathlib.Path, stack: contextlib.ExitStack) -> None:
    def run(*words: str, program: tuple[str, ...] = ()) -> Any:
        argv = [harness.require_witan(), *words, "--endpoints", server.endpoint, *program]
        return stack.enter_context(harness.RunningProcess(argv, interactive=False))

    (folder / "settings").write_text("1")
    run("config", "push", "--create", "/configuration", str(folder / "settings")).wait()
    run("placement", "create", "/placement", "--partitions", "256", "--replicas", "2").wait()
    for name in "abc":
        run("placement", "join", "/placement", "--id", name, program=("--", "true"))
    run("placement", "show", "/placement", "--wait", "60s").wait(90)


def time_of_page(page: Any, address: str, name: str) -> float:
    """Seconds from the navigation to the data, with the load of the script."""
    page.driver.get("about:blank")
    if name in SURVEYED_PAGES:
        _servers.progress(f"{name}: waiting for the end of the last survey, so that the page needs a new one")
        time.sleep(SURVEY_LIFE_S)
    page.open(address, name).sees(PAGES[name], within="main")
    return float(page.driver.execute_script("return performance.now()")) / 1000


def put_rate(address: str, count: int, folder: pathlib.Path) -> float:
    body = folder / "body"
    body.write_bytes(h2raw.message(protos.rpc.PutRequest(key=b"/written", value=b"v" * 256).SerializeToString()))
    with client.Client(address) as etcd:
        before = etcd.get(b"/written").kvs[0].version
        seconds, _, _ = _h2load.run(address, "Put", body, 4, 25, count, folder / "log")
        written = etcd.get(b"/written")
        if written.kvs[0].version - before != count:
            raise _h2load.Failed("some puts were refused")
        etcd.call("Compact", revision=written.header.revision)
    return float(count / seconds)


def cost_of_page(page: Any, address: str, name: str, options: argparse.Namespace) -> list[float]:
    """The ratios of the rate with the page to the rate without it. The rounds alternate in their order."""
    count = int(put_rate(address, 50_000, options.folder) * options.seconds)
    ratios = []
    for number in range(options.rounds):
        _servers.progress(f"puts beside {name}: round {number + 1} of {options.rounds}")
        rates = {}
        for is_open in (False, True) if number % 2 else (True, False):
            page.open(address, name).sees(PAGES[name]) if is_open else page.driver.get("about:blank")
            rates[is_open] = put_rate(address, count, options.folder)
        ratios.append(rates[True] / rates[False])
    return ratios


def core_share(page: Any, server: Any, etcd: Any, name: str | None, seconds: float, *, scraped: bool = False) -> float:
    """The server's CPU time for each second with the open page, or with none. Ten puts a second outdate its caches."""
    _servers.progress(f"CPU time of the server beside {name or 'no page'}")
    page.open(server.endpoint, name).sees(PAGES[name]) if name else page.driver.get("about:blank")
    started, before = time.monotonic(), _servers.cpu_seconds(server.pid)
    while time.monotonic() - started < seconds:
        for _ in range(10):
            etcd.put(b"/written", b"")
            time.sleep(0.1)
        if scraped:
            consul_server.call(server.endpoint, "GET", "/metrics")
    return float((_servers.cpu_seconds(server.pid) - before) / (time.monotonic() - started))


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench console", description=__doc__)
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--instances", type=int, default=100_000)
    parser.add_argument("--rounds", type=int, default=5, help="for each open page (default 5); 0: no rates of puts")
    parser.add_argument("--seconds", type=float, default=12, help="of a run of puts (default 12)")
    parser.add_argument("--open", type=float, default=60, help="seconds of the CPU time beside a page (default 60)")
    parser.add_argument("--only", default="", help="measure only the pages whose names begin with this text")
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        options.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp")))
        server = stack.enter_context(consul_server.cluster(1, options.folder))[0]
        etcd = stack.enter_context(client.Client(server.endpoint, 120))
        for lease in range(1, LEASES + 1):
            etcd.call("LeaseGrant", ID=lease, TTL=86_400)
        store(etcd, rows(options))
        add_recipes(server, options.folder, stack)
        page = stack.enter_context(browser.started(options.folder / "profile"))
        times = {name: time_of_page(page, server.endpoint, name) for name in PAGES if name.startswith(options.only)}
        opened = [name for name in OPEN_PAGES if name in times]
        idle = core_share(page, server, etcd, None, options.open) if opened else 0.0
        shares = {name: core_share(page, server, etcd, name, options.open) - idle for name in opened}
        if opened:
            shares["a scrape each second"] = core_share(page, server, etcd, None, options.open, scraped=True) - idle
        ratios = {name: cost_of_page(page, server.endpoint, name, options) for name in opened if options.rounds > 0}
    _servers.progress("")
    if options.json:
        json.dump({"seconds_until_shown": times, "core_shares": shares, "put_rate_ratios": ratios}, sys.stdout)
        return
    print(f"{_servers.machine()}; {options.keys:,} keys, {options.instances:,} instances")
    for name, seconds in times.items():
        print(f"{name:36} appears after {seconds:.2f} s  {'met' if seconds <= PAGE_GOAL_S else 'MISSED'}")
    for name, share in shares.items():
        print(f"{name:36} takes {share:.1%} of a core of the server")
    for name, found in ratios.items():
        median = statistics.median(found)
        verdict = "met" if median >= 1 - COST_GOAL else "MISSED"
        print(f"puts beside {name:24} {median:.2f}x ({min(found):.2f} to {max(found):.2f})  {verdict}")


if __name__ == "__main__":
    main()
