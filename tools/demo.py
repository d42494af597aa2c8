"""./dev demo: three members and three copies of examples/shop.cc fill every order once, although the leaders die."""

import argparse
import collections
import contextlib
import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import project
import python_package
from project import ROOT, Failed

ORDERS = 60
PATIENCE_S = 90


def tell(text: str) -> None:
    print(text, flush=True)


class Demo:
    """Owns the processes and ports; `stack` ends them."""

    def __init__(self, witan: Path, folder: Path, stack: contextlib.ExitStack) -> None:
        self.witan, self.folder, self.stack = witan, folder, stack
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.endpoints = ""
        self.ports: dict[str, dict[str, str]] = {}  # the addresses of each member, by the name of their flag

    def free_address(self) -> str:
        """The port stays bound without listening, so that no other program gets the port before the server."""
        holder = self.stack.enter_context(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{holder.getsockname()[1]}"

    def start(self, name: str, words: Sequence[str | Path]) -> None:
        with (self.folder / f"{name}.log").open("wb") as log:
            process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.processes[name] = self.stack.enter_context(process)
        self.stack.callback(process.kill)

    def start_members(self) -> None:
        for name in ("n1", "n2", "n3"):
            self.ports[name] = {api: self.free_address() for api in ("etcd", "peer", "zookeeper", "consul")}
        self.endpoints = ",".join(ports["etcd"] for ports in self.ports.values())
        for name in self.ports:
            self.start_member(name)

    def start_member(self, name: str) -> None:
        everyone = ",".join(f"{member}={ports['peer']}" for member, ports in self.ports.items())
        own = [f"--name={name}", f"--data-dir={self.folder / name}", f"--initial-cluster={everyone}"]
        listen = [f"--{api}-listen={address}" for api, address in self.ports[name].items()]
        self.start(name, [self.witan, "serve", *own, *listen, "--dns-listen=off"])

    def start_command(self, name: str, *words: str, program: Sequence[str] = ()) -> None:
        self.start(name, [self.witan, *words, "--endpoints", self.endpoints, *(["--", *program] if program else [])])

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        command = [str(self.witan), *words, "--endpoints", self.endpoints]
        return subprocess.run(command, cwd=self.folder, capture_output=True, text=True, timeout=PATIENCE_S, check=False)

    def show(self, *words: str, succeeds: bool = True) -> None:
        """Runs a command of witan, and prints the command with its output."""
        done = self.run(*words)
        tell(f"  $ witan {' '.join(words)}")
        for line in (done.stdout + (done.stderr if done.returncode else "")).splitlines():
            tell(f"  {line}")
        if (done.returncode == 0) != succeeds:
            raise Failed(f"witan {' '.join(words)} ended with the unexpected status {done.returncode}")

    def objects(self, *words: str) -> list[dict[str, Any]]:
        return [json.loads(line) for line in self.run(*words, "--json").stdout.splitlines()]

    def receipts(self) -> list[dict[str, Any]]:
        return self.objects("get", "--prefix", "/shop/receipts/")

    def shop_leader(self) -> str:
        candidates = self.objects("get", "--prefix", "/shop/leader/")
        return str(min(candidates, key=lambda key: key["create_revision"])["value"]) if candidates else ""

    def cluster_leader(self) -> str:
        members = self.objects("status")[0]["members"]
        return next((str(member["name"]) for member in members if member["role"] == "leader"), "")

    def push(self, price: str, *flags: str, succeeds: bool = True) -> None:
        (self.folder / f"price-{price}").write_text(price)
        self.show("config", "push", "/shop/price", f"price-{price}", *flags, succeeds=succeeds)

    def wait_for(self, what: str, condition: Callable[[], object]) -> None:
        deadline = time.monotonic() + PATIENCE_S
        while not condition():
            if time.monotonic() > deadline:
                logs = "".join(f"{log.name}:\n{log.read_text()[-1500:]}" for log in sorted(self.folder.glob("*.log")))
                raise Failed(f"{logs}\nthe demo waited {PATIENCE_S} s in vain for {what}; the logs are above")
            time.sleep(0.1)


def check(receipts: list[dict[str, Any]]) -> str:
    names = {receipt["key"].rpartition("/")[2] for receipt in receipts if receipt["version"] == 1}
    prices = collections.Counter(receipt["value"] for receipt in receipts)
    if names != {f"order-{number}" for number in range(1, ORDERS + 1)} or not prices.keys() <= {"10", "12"}:
        raise Failed(f"the receipts are wrong: {receipts}")
    return f"Each of the {ORDERS} orders has exactly one receipt: {prices['10']} at 10 and {prices['12']} at 12."


def play(witan: Path, shop: Path) -> None:
    with tempfile.TemporaryDirectory(prefix="witan-demo-") as folder, contextlib.ExitStack() as stack:
        demo = Demo(witan, Path(folder), stack)
        tell("1. Three members of Witan start, and get the first price.")
        demo.start_members()
        demo.wait_for("the cluster", lambda: demo.run("status").returncode == 0)
        demo.push("10", "--create")

        tell(f"\n2. Three shops start. Their leader takes {ORDERS} orders, and all of them fill the orders.")
        for name in ("shop1", "shop2", "shop3"):
            demo.start(name, [shop, demo.endpoints, name, str(ORDERS)])
        demo.wait_for("the first orders", lambda: len(demo.receipts()) >= 10 and len(demo.objects("services")) == 3)
        demo.show("group", "members", "/shop/group")

        victims = demo.shop_leader(), demo.cluster_leader()
        if not all(victims):
            raise Failed("a leader was lost without a failure; the machine may be too busy")
        tell(f"\n3. After {len(demo.receipts())} orders, both leaders are killed: {victims[0]} and {victims[1]}.")
        for name in victims:
            demo.processes[name].kill()
        demo.wait_for("new leaders", lambda: demo.shop_leader() not in ("", victims[0]) and demo.cluster_leader())
        tell(f"  {demo.cluster_leader()} leads the cluster. {demo.shop_leader()} takes orders, since the lease ended.")
        demo.show("group", "members", "/shop/group")

        tell("\n4. The shops reject a wrong price, and accept a new one while they work.")
        demo.push("twelve", succeeds=False)
        demo.push("12")

        tell("\n5. The remaining orders are filled.")
        demo.wait_for("all orders", lambda: len(demo.receipts()) >= ORDERS)
        demo.show("task", "wait", "/shop/orders")
        tell("\n" + check(demo.receipts()))


def furnish(demo: Demo, shop: Path, orders: int) -> None:
    """Starts the shop, and adds a placement and a lock, so that each page of the console has data."""
    demo.start_members()
    demo.wait_for("the cluster", lambda: demo.run("status").returncode == 0)
    demo.push("10", "--create")
    demo.show("placement", "create", "/shop/stock", "--partitions", "12", "--replicas", "2")
    for number in (1, 2, 3):
        demo.start(f"shop{number}", [shop, demo.endpoints, f"shop{number}", str(orders)])
        profile = ["--id", f"stock{number}", "--zone", f"zone{number}", "--address", f"10.0.0.{number}:7000"]
        demo.start_command(f"stock{number}", "placement", "join", "/shop/stock", *profile, program=["true"])
    for name in ("report1", "report2"):
        demo.start_command(name, "lock", "/shop/report")
    demo.wait_for("the first orders", lambda: len(demo.receipts()) >= 10 and len(demo.objects("services")) == 3)


def stay(witan: Path, shop: Path) -> None:
    with tempfile.TemporaryDirectory(prefix="witan-demo-") as folder, contextlib.ExitStack() as stack:
        demo = Demo(witan, Path(folder), stack)
        furnish(demo, shop, 100_000)
        tell("")
        for name, ports in demo.ports.items():
            tell(f"The console of {name} (process {demo.processes[name].pid}) is at http://{ports['etcd']}/ui/")
        tell(f"Commands need --endpoints {demo.endpoints}. Ctrl-C ends the demo and deletes its data.")
        with contextlib.suppress(KeyboardInterrupt):
            signal.pause()


def compiled_shop() -> Path:
    project.build("release", "witan", "witan_shared", tests=False)
    library = project.build_dir("release") / "src/client/library"
    shop: Path = project.build_dir("release") / "shop"
    compiler = ["g++", "-std=c++23", f"-I{ROOT / 'include'}", str(ROOT / "examples" / "shop.cc"), "-o", str(shop)]
    if subprocess.run([*compiler, f"-L{library}", "-lwitan", f"-Wl,-rpath,{library}"], check=False).returncode != 0:
        raise Failed("examples/shop.cc was not compiled; the reason is above")
    return shop


def command(options: argparse.Namespace) -> None:
    if options.python:
        os.environ.update(python_package.install(), PATH=f"{Path(sys.executable).parent}:{os.environ['PATH']}")
    shop = ROOT / "examples" / "shop.py" if options.python else compiled_shop()
    (stay if options.stay else play)(project.witan(), shop)
