"""kazoo_holders.py INTERVAL_S OPTIONS: kazoo's clients of `./dev bench failover --lasting`.

OPTIONS are the arguments of KazooClient, as JSON. bench/_lasting_clients.py describes the work and the lines.
"""

import json
import logging
import os
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

import kazoo.client  # type: ignore[import-not-found]
import kazoo.exceptions  # type: ignore[import-not-found]

VALUE_BYTES = 2048
RETRY_S = 0.1


def repeat(pause_s: float, step: Callable[[], None]) -> None:
    while True:
        try:
            step()
            time.sleep(pause_s)
        except kazoo.exceptions.KazooException as error:
            print(repr(error), file=sys.stderr)
            time.sleep(RETRY_S)


def spawn(work: Callable[..., None], *arguments: Any) -> None:
    threading.Thread(target=work, args=arguments, daemon=True).start()


def run(name: str, interval_s: float, options: dict[str, Any]) -> None:
    client, path, losses = kazoo.client.KazooClient(**options), f"/shop/{name}", threading.Semaphore(0)

    def say(word: str) -> None:
        os.write(sys.stdout.fileno(), f"{time.time():.3f} {name} {word}\n".encode())

    def on_state(state: str) -> None:
        if state == kazoo.client.KazooState.LOST:
            say("lost")
            losses.release()

    def hold() -> None:
        client.create(f"{path}-held-", ephemeral=True, sequence=True)
        say("held")
        losses.acquire()

    def write() -> None:
        client.set(path, os.urandom(VALUE_BYTES))
        say("wrote")

    client.start(60)
    client.ensure_path(path)
    client.add_listener(on_state)
    client.DataWatch(path, lambda *_: say("saw"))
    spawn(repeat, 0, hold)
    repeat(interval_s, write)


def main() -> None:
    logging.basicConfig(format="%(created).3f %(thread)d %(message).200s", level=logging.INFO)
    options = json.loads(sys.argv[2])
    options["auth_data"] = [tuple(login) for login in options.get("auth_data", [])]
    for line in sys.stdin:
        spawn(run, line.strip(), float(sys.argv[1]), options)


if __name__ == "__main__":
    main()
