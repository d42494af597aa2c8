"""python -m witan worker MODULE:QUEUE: runs the functions of a queue until SIGTERM or Ctrl-C."""

import argparse
import asyncio
import contextlib
import importlib
import json
import logging
import operator
import os
import pathlib
import re
import signal
import socket
import sys
import threading
from collections.abc import Callable
from typing import Any

import witan
from witan import _children
from witan._handlers import log
from witan._heartbeat import Heartbeat
from witan._modes import Blocking, complete
from witan._supervisor import STOP_SIGNALS, Supervisor
from witan._task_keys import keys_of
from witan._worker_board import Board, Phase

_UNREGISTER_S = 2
_GRACE_HELP = "time for running tasks after a signal (default 0, but plain functions may then finish)"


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
    add("--capacity", type=int, default=1, metavar="N", help="tasks that run at once (default %(default)s)")
    add("--tag", action="append", default=[], help="also take tasks with this tag; can be repeated")
    add("--name", default="", help="for `witan task list` (default HOST:PID)")
    add("--grace", type=float, metavar="SECONDS", help=_GRACE_HELP)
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


def log_output(as_json: bool) -> logging.Handler:
    output = logging.StreamHandler()
    output.setFormatter(JsonLines() if as_json else logging.Formatter("%(asctime)s %(levelname)s %(message)s"))
    return output


def has_default_action(number: int) -> bool:
    """Also asks the kernel, because getsignal() does not know a handler of C code, such as that of faulthandler."""
    with contextlib.suppress(OSError):
        masks = re.findall(rb"^Sig(?:Ign|Cgt):\s*(\w+)", pathlib.Path("/proc/self/status").read_bytes(), re.MULTILINE)
        if any(int(mask, 16) >> (number - 1) & 1 for mask in masks):
            return False
    return signal.getsignal(number) == signal.SIG_DFL


def stop_at_signals(board: Board, stop: Callable[[], None]) -> None:
    """The parent counts the signals, and ends this process at the second one."""
    process = os.getpid()

    def on_signal(number: int, _frame: object) -> None:
        if os.getpid() != process:  # the children of a task inherit this handler
            _children.end_all_clients()
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)
        board.stops = True
        stop()

    for number in STOP_SIGNALS:
        signal.signal(number, on_signal)
    if has_default_action(signal.SIGHUP):  # nohup ignores the signal, and the module may handle it
        signal.signal(signal.SIGHUP, on_signal)


def unregister_crashed_worker(queue: witan.TaskQueue[Any], attempt: str) -> None:
    """Until its lease expires, the crashed worker would keep its tasks and the lead, and would get further tasks."""
    with contextlib.closing(queue._client._inner.erase(keys_of(attempt).worker)) as deletion:
        complete(Blocking().read(deletion, _UNREGISTER_S))  # after a failure, the lease expires


def work(options: argparse.Namespace, board: Board) -> None:
    queue = find_queue(options.queue)
    logging.basicConfig(level=logging.INFO, handlers=[log_output(options.json)])
    if board.crashed_attempt:
        unregister_crashed_worker(queue, board.crashed_attempt)

    def on_hang(error: witan.Error | None) -> None:
        has_failed = error is not None and not isinstance(error, witan.TimeoutError)
        if error is not None:
            log.warning("the worker has left the queue: %s", error)
        elif options.grace is not None:
            log.warning("a function runs beyond the grace, and is ended; a longer --grace, or none, lets it finish")
        board.phase = Phase.HANGS_AFTER_ERROR if has_failed else Phase.HANGS
        threading.Event().wait()  # for the parent, which kills this process

    queue._has_patient_stop = options.grace is None
    worker = queue.function_worker(
        capacity=options.capacity,
        tags=options.tag,
        name=options.name or f"{socket.gethostname()}:{os.getppid()}",
        grace=options.grace or 0,
        on_hang=on_hang,
    )
    heartbeat = Heartbeat(board, worker.stop)
    queue._functions.around_call = heartbeat.around_call
    stop_at_signals(board, worker.stop)
    heartbeat.start()
    board.phase = Phase.WORKING
    log.info("starting a worker of %r for %s", queue.name, ", ".join(queue._functions.names()))
    try:
        if (running := worker.run()) is not None:  # with an AsyncClient
            asyncio.run(heartbeat.watch_loop_during(running))
    except witan.TimeoutError as error:  # the hanging function has returned after the worker had left
        on_hang(error)
    finally:
        heartbeat.begin_exit()
    log.info("the worker has stopped")


def main() -> int:
    options = parse_arguments()
    parent_log = logging.Logger("witan")  # not that of getLogger(), which the user's module may set up in the child
    parent_log.addHandler(log_output(options.json))
    board = Supervisor(parent_log, options.grace).fork()
    try:
        work(options, board)
    except (UsageError, witan.Error) as error:
        print(json.dumps({"error": str(error)}) if options.json else f"witan: {error}", file=sys.stderr)
        return 2 if isinstance(error, UsageError) else 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
