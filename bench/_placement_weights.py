"""One round with skewed weights for `./dev bench placement`. Helix and Witan get the same weights."""

import random
import time

import _placement
from _placement import Figures, Shape

Weights = list[tuple[int, ...]]  # of each partition, in two dimensions
PHASES = ("start", "drift", "shift", "loss", "join")
FILL = 0.6  # of the capacities at the start, which leaves room for the shift and the loss
DRIFT = 0.02  # the largest change of a weight in that phase


def skewed(draws: random.Random) -> tuple[int, ...]:
    """Log-normal weights: the heaviest tenth of the partitions has about half of each dimension."""
    return tuple(round(1000 * min(draws.lognormvariate(0, 1.3), 60)) for _ in range(2))


def highest_utilisation(table: _placement.Table, weights: Weights, capacities: list[int]) -> float:
    return max(sum(weights[partition][dimension] for partition, ranks in enumerate(table.ranks) if participant in ranks)
               / capacity for participant in table.live for dimension, capacity in enumerate(capacities))


def one_round(load: _placement.Driver, shape: Shape, variant: str, number: int) -> dict[str, Figures]:
    """Returns the figures of PHASES, and under "all" the sums of the moves after the start."""
    draws = random.Random(number)
    weights = [skewed(draws) for _ in range(shape.partitions)]
    capacities = [round(sum(column) * shape.replicas / shape.participants / FILL)
                  for column in zip(*weights, strict=True)]
    table = _placement.Table(shape)

    def weigh() -> str:
        return "weigh " + " ".join(str(amount) for amounts in (capacities, *weights) for amount in amounts)

    def phase(command: str) -> Figures:
        return _placement.phase(load, table, command) | {"utilisation": highest_utilisation(table, weights, capacities)}

    load.ask(f"prepare {variant}")
    load.ask(weigh())
    time.sleep(shape.quiet_s / 2)  # the controller of Helix handles the joins
    found = {"start": phase("start")}
    weights = [tuple(round(weight * draws.uniform(1 - DRIFT, 1 + DRIFT)) for weight in each) for each in weights]
    found["drift"] = phase(weigh())
    weights = [(skewed(draws)[0], second) for _, second in weights]
    found["shift"] = phase(weigh())
    table.lose(number % shape.participants)
    found["loss"] = phase(f"lose {number % shape.participants}")
    table.live.add(shape.participants)
    found["join"] = phase("join")
    load.ask("finish")
    load.ask("events")  # the participants went offline
    found["all"] = {moves: sum(found[name][moves] for name in PHASES[1:])
                    for moves in ("replica_moves", "primary_moves")}
    return found
