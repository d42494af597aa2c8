"""The functions of `python -m witan worker`."""

import time

import witan
from journal import record

queue = witan.Client.from_context(keep_trying=True).queue("/shop/jobs")


@queue.task
def tick():
    record("schedule", time.monotonic())


@queue.task
def answer():
    record("function", time.monotonic())


@queue.task
def hang():
    record("hang", time.monotonic())
    time.sleep(3600)
