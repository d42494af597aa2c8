"""The programs of the year append their successes to one file, as lines of JSON.

All hosts are namespaces of one kernel, so their monotonic times are comparable.
"""

import json
import logging
import os
import socket
import threading
import time

HOST = socket.gethostname()
FILE = os.open("../journal", os.O_WRONLY | os.O_APPEND)
PAUSE_S = 1

logging.basicConfig(format="%(asctime)s %(name)s: %(message)s")


def record(what, begun, ended=None, **fields):
    line = {"what": what, "host": HOST, "begun": begun, "ended": ended or time.monotonic(), **fields}
    os.write(FILE, json.dumps(line).encode() + b"\n")


def new_name():
    return f"{HOST}-{time.monotonic_ns()}"


def for_ever(function, *arguments):
    """Runs the function on a thread. The end of the function ends the program, which fails the test."""
    def run():
        try:
            function(*arguments)
            logging.error("%s has returned", function)
        except Exception:
            logging.exception("%s has failed", function)
        os._exit(1)

    threading.Thread(target=run, daemon=True).start()


def repeat(step, tolerated):
    """Calls `step` with the time of its start, again and again. Single calls may fail with `tolerated`."""
    last_failure = None
    while True:
        try:
            step(time.monotonic())
            last_failure = None
        except tolerated as error:
            if repr(error) != last_failure:
                logging.warning("%s: %r", step.__name__, error)
            last_failure = repr(error)
        time.sleep(PAUSE_S)
