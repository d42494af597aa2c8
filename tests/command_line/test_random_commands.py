"""Random commands on two recommended clusters. command_walk.py has the commands and the oracles."""

import os
import random
import shutil
import time

import pytest

from clusters import machines
from clusters.recommended import Recommended
from scenes.command_walk import MIXES, Walk

STEPS = 80
FRESH_MINUTES = float(os.environ.get("WITAN_WALK_MINUTES", "10"))


@pytest.fixture(scope="module")
def walk(tmp_path_factory):
    with machines.network_in(tmp_path_factory.mktemp("two")) as network:
        east, west = Recommended(network), Recommended(network, name="west")
        contexts = {side: shutil.copy(cluster.operator.context, east.operator.folder / f"{side}.context")
                    for side, cluster in (("a", east), ("b", west))}
        yield lambda seed: Walk(east.operator, contexts, seed).run(MIXES[seed % len(MIXES)], STEPS)


@pytest.mark.long
@pytest.mark.parametrize("seed", [3, 4, 5])
def test_random_commands_keep_the_rules(walk, seed):
    walk(seed)


@pytest.mark.long
@pytest.mark.soak
@pytest.mark.timeout(0)
def test_fresh_random_commands_keep_the_rules(walk):
    end = time.monotonic() + 60 * FRESH_MINUTES
    while time.monotonic() < end:
        seed = random.randrange(10**9)
        print("seed", seed, flush=True)
        walk(seed)
