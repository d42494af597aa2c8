"""The empty task of bench/python.py. Celery imports this module; as a script, it is a worker of Witan."""

import os
import sys

import celery  # type: ignore[import-not-found]

import witan

app = celery.Celery(broker=os.environ["BENCH_REDIS"], backend=os.environ["BENCH_REDIS"])


def nothing() -> None:
    pass


empty = app.task(nothing, name="empty")

if __name__ == "__main__":
    witan.Client(sys.argv[1]).queue("/tasks").worker(capacity=int(sys.argv[2]))(lambda task: nothing()).run()
