"""python -m witan worker MODULE:QUEUE: runs the functions of a queue until SIGTERM or Ctrl-C."""

import argparse
import asyncio
import importlib
import json
import logging
import operator
import sys
from typing import Any

import witan
from witan._blocked_loop import BlockedLoop
from witan._handlers import log
from witan._worker_process import WorkerProcess


class UsageError(Exception):
    pass


class JsonLines(logging.Formatter):
    def format(self, record: logging.LogRecord) -> str:
        message = super().format(record)
        return json.dumps({"time": record.created, "level": record.levelname, "logger": record.name, "text": message})


def with_settled_switch(words: list[str], switch: str) -> list[str]:
    """Reads `switch=VALUE` as the program `witan` does. Leaves other values to argparse, which refuses them."""
    settled: list[str] = []
    for word in words:
        name, _, value = word.partition("=")
        if name == switch and value.lower() in {"true", "t", "yes", "y", "on", "enable", "1"}:
            settled.append(switch)
        elif name == switch and value.lower() in {"false", "f", "no", "n", "off", "disable", "0"}:
            settled = [earlier for earlier in settled if earlier != switch]
        else:
            settled.append(word)
    return settled


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m witan")
    parser.add_argument("--version", action="version", version=witan.__version__)
    commands = parser.add_subparsers(required=True, metavar="worker")
    add = commands.add_parser("worker", help="run the functions of a queue until SIGTERM or Ctrl-C").add_argument
    add("queue", metavar="MODULE:QUEUE", help="a module, and its variable with the queue, such as shop.tasks:queue")
    add("--capacity", type=int, default=8, metavar="N", help="tasks that run at once (default %(default)s)")
    add("--tag", action="append", default=[], help="also take tasks with this tag; can be repeated")
    add("--name", default="", help="for `witan task list` (default HOST:PID)")
    add("--grace", type=float, default=20, metavar="SECONDS", help="for running tasks at a stop (default %(default)s)")
    add("--json", action="store_true", help="log in JSON lines, unless the module sets up logging")
    return parser.parse_args(with_settled_switch(sys.argv[1:], "--json"))


def find_queue(target: str) -> witan.TaskQueue[Any]:
    """An exception of the module itself keeps its traceback."""
    module, _, variable = target.partition(":")
    if not all(part.isidentifier() for part in f"{module}.{variable}".split(".")):
        raise UsageError(f"expected MODULE:QUEUE, such as shop.tasks:queue, and not {target!r}")
    try:
        imported = importlib.import_module(module)
    except ModuleNotFoundError as error:
        if not f"{module}.".startswith(f"{error.name}."):
            raise
        raise UsageError(f"there is no module {module}; start in its folder, or set PYTHONPATH") from None
    try:
        queue = operator.attrgetter(variable)(imported)
    except AttributeError:
        raise UsageError(f"the module {module} has no variable {variable}") from None
    if not isinstance(queue, witan.TaskQueue):
        raise UsageError(f"{target} is a {type(queue).__name__}; name the result of client.queue()")
    return queue


def work(options: argparse.Namespace) -> None:
    process = WorkerProcess()
    queue = find_queue(options.queue)
    output = logging.StreamHandler()
    output.setFormatter(JsonLines() if options.json else logging.Formatter("%(asctime)s %(levelname)s %(message)s"))
    logging.basicConfig(level=logging.INFO, handlers=[output])

    def on_hang(error: witan.Error | None) -> None:
        if error is None and blocked_loop.has_stopped_worker:
            error = witan.TimeoutError("a task has blocked the event loop")
        process.end_hanging_calls(error)

    worker = queue.function_worker(
        capacity=options.capacity,
        tags=options.tag,
        name=options.name,
        grace=options.grace,
        on_hang=on_hang,
    )
    blocked_loop = BlockedLoop(queue._functions, worker.stop)
    process.stop_at_signals(worker.stop)
    log.info("starting a worker of %r for %s", queue.name, ", ".join(queue._functions.names()))
    try:
        if (running := worker.run()) is not None:  # with an AsyncClient
            asyncio.run(blocked_loop.watch_during(running))
    except witan.TimeoutError as error:  # the hanging function has returned after the worker had left
        process.end_hanging_calls(error)
    if blocked_loop.has_stopped_worker:  # likewise
        on_hang(None)
    log.info("the worker has stopped")


def main() -> int:
    options = parse_arguments()
    try:
        work(options)
    except (UsageError, witan.Error) as error:
        print(json.dumps({"error": str(error)}) if options.json else f"witan: {error}", file=sys.stderr)
        return 2 if isinstance(error, UsageError) else 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
