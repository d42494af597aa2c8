"""One round of `./dev bench placement`. The same code measures Helix and Witan, from the transitions of a driver.

A driver (helix/HelixLoad.java, placement_load.cc) reads one command a line, and answers each with one line of JSON:

  prepare VARIANT  makes a new cluster whose participants are live and have no replicas
  start            lets the controller place the partitions
  lose NUMBER      ends the session of a participant at the server
  join             adds a participant with the next number
  weigh NUMBERS    sets the capacity of each participant in two dimensions, and then the two weights of each partition
  finish           ends the cluster
  events           answers [[time, participant, partition, rank], ...]: the transitions since the last such answer

The other commands answer the time at which they began. Times are nanoseconds of the driver's clock.
"""

import contextlib
import dataclasses
import json
import pathlib
import subprocess
import time
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

OFFLINE, REPLICA, PRIMARY = range(3)  # the ranks
POLL_S = 0.25
FIRST_S = 10  # the wait for the first transition, because a join need not move anything
PATIENCE_S = 300  # for one phase

Figures = dict[str, float]


@dataclasses.dataclass(frozen=True)
class Shape:
    partitions: int
    replicas: int
    participants: int
    quiet_s: float  # a phase ends after this time without a transition, if all partitions are complete


class Event(NamedTuple):
    time_ns: int
    participant: int
    partition: int
    rank: int


class Driver:
    def __init__(self, process: subprocess.Popen[str], log: pathlib.Path) -> None:
        self._process = process
        self._log = log

    def ask(self, command: str) -> Any:
        assert self._process.stdin is not None and self._process.stdout is not None
        with contextlib.suppress(BrokenPipeError):
            print(command, file=self._process.stdin, flush=True)
        if line := self._process.stdout.readline():
            return json.loads(line)
        raise self.failure(f"the driver ended during `{command}`")

    def failure(self, text: str) -> RuntimeError:
        return RuntimeError(f"{text}\n{self._log.read_text(errors='replace')[-2000:]}".strip())


@contextlib.contextmanager
def driver(words: Sequence[object], shape: Shape, log: pathlib.Path) -> Iterator[Driver]:
    command = [str(word) for word in (*words, shape.partitions, shape.replicas, shape.participants)]
    with log.open("w") as errors, subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                   stderr=errors, text=True) as process:
        try:
            yield Driver(process, log)
        finally:
            process.kill()


class Table:
    """The replicas of the live participants, as their handlers have seen them."""

    def __init__(self, shape: Shape) -> None:
        self.shape = shape
        self.live = set(range(shape.participants))
        self.ranks: list[dict[int, int]] = [{} for _ in range(shape.partitions)]  # by participant; never OFFLINE

    def apply(self, event: Event) -> None:
        if event.rank == OFFLINE:
            del self.ranks[event.partition][event.participant]
        else:
            self.ranks[event.partition][event.participant] = event.rank

    def lose(self, participant: int) -> None:
        self.live.remove(participant)
        for ranks in self.ranks:
            ranks.pop(participant, None)

    def complete(self) -> bool:
        wanted = [REPLICA] * (self.shape.replicas - 1) + [PRIMARY]
        return all(sorted(ranks.values()) == wanted for ranks in self.ranks)

    def holders(self, least_rank: int) -> set[tuple[int, int]]:
        """Returns pairs of partition and participant."""
        return {(partition, participant) for partition, ranks in enumerate(self.ranks)
                for participant, rank in ranks.items() if rank >= least_rank}

    def spread(self, least_rank: int) -> int:
        counts = dict.fromkeys(self.live, 0)
        for _, participant in self.holders(least_rank):
            counts[participant] += 1
        return max(counts.values()) - min(counts.values())


def transitions(load: Driver, table: Table) -> Iterator[Event]:
    """Applies the transitions of the live participants to the table, and yields each, until the phase ends."""
    begun = time.monotonic()
    quiet_until = begun + FIRST_S
    while time.monotonic() < quiet_until or not table.complete():
        if time.monotonic() - begun > PATIENCE_S:
            raise load.failure(f"the placement has not converged within {PATIENCE_S} s")
        time.sleep(POLL_S)
        for event in map(Event._make, load.ask("events")):
            if event.participant in table.live:
                quiet_until = time.monotonic() + table.shape.quiet_s
                table.apply(event)
                yield event


def phase(load: Driver, table: Table, command: str) -> Figures:
    """Runs a command, and returns the figures of the transitions that follow."""
    replicas, primaries = table.holders(REPLICA), table.holders(PRIMARY)
    without_primary = {partition for partition, ranks in enumerate(table.ranks) if PRIMARY not in ranks.values()}
    short = {partition for partition, ranks in enumerate(table.ranks) if len(ranks) < table.shape.replicas}
    found = {"primaries_s": 0.0, "replicas_s": 0.0, "settled_s": 0.0, "transitions": 0, "promotions": 0}
    begun_ns = load.ask(command)
    for event in transitions(load, table):
        found["settled_s"] = seconds = (event.time_ns - begun_ns) / 1e9
        found["transitions"] += 1
        found["promotions"] += event.rank == PRIMARY
        if event.partition in without_primary and event.rank == PRIMARY:
            without_primary.remove(event.partition)
            found["primaries_s"] = seconds
        if event.partition in short and len(table.ranks[event.partition]) == table.shape.replicas:
            short.remove(event.partition)
            found["replicas_s"] = seconds
    return found | {"replica_spread": table.spread(REPLICA), "primary_spread": table.spread(PRIMARY),
                    "replica_moves": len(table.holders(REPLICA) - replicas),
                    "primary_moves": len(table.holders(PRIMARY) - primaries)}


def one_round(load: Driver, shape: Shape, variant: str, victim: int, *, join: bool) -> dict[str, Figures]:
    """Returns the figures of the phases start and loss, and of the phase join if it is wanted."""
    table = Table(shape)
    load.ask(f"prepare {variant}")
    time.sleep(shape.quiet_s / 2)  # the controller of Helix handles the joins
    found = {"start": phase(load, table, "start")}
    table.lose(victim)
    found["loss"] = phase(load, table, f"lose {victim}")
    if join:
        table.live.add(shape.participants)
        found["join"] = phase(load, table, "join")
    load.ask("finish")
    load.ask("events")  # the participants went offline
    return found
