"""The function of bench/python.py, as a task of Celery and of Witan. The workers of both import this module."""

import os

import celery  # type: ignore[import-not-found]

import witan

app = celery.Celery(broker=os.environ["BENCH_REDIS"], backend=os.environ["BENCH_REDIS"])
queue = witan.Client(os.environ["BENCH_WITAN"]).queue("/tasks")


def add(first: int, second: int) -> int:
    return first + second


on_celery = app.task(add, name="add")
on_witan = queue.task(add)
