"""Reads planted_bugs.txt, which says in which worlds the simulator must find each deliberate bug."""

import dataclasses
from pathlib import Path

FILE = Path(__file__).with_suffix(".txt")


@dataclasses.dataclass(frozen=True)
class PlantedBug:
    world_flags: list[str]
    highest_seed: int
    seed: int
    scenario: str


def read() -> dict[str, PlantedBug]:
    """Returns the bugs by their names."""
    bugs = {}
    for line in FILE.read_text().splitlines():
        if not line.startswith("#"):
            name, flag, highest_seed, seed, _rules, scenario = line.split(" | ")
            bugs[name] = PlantedBug([] if flag == "-" else [flag], int(highest_seed), int(seed), scenario)
    return bugs
