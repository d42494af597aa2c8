"""The programs and the stored data of the released Python packages work with today's package."""

import sys

import pytest

import witan
from earlier import released_state, releases
from earlier.released_installation import PARTS
from library_package import run


@pytest.mark.parametrize("version, program", [
    ("0.3.0", "released_python.py"),
    ("0.4.0", "released_python_0_4.py"),
    ("0.5.0", "released_python_0_5.py"),
    ("0.6.0", "released_python_0_6.py"),
])
def test_released_python_program_passes(tmp_path, version, program):
    """Together, the programs use each public class and function."""
    text = (releases.FILES / program).read_text()
    # The changelog asks for these edits of a block that outlasts its lock, and of an id that comes with other data.
    text = text.replace("session(ttl=2).lock(", "session(ttl=2, raise_on_loss=False).lock(")
    (tmp_path / program).write_text(text.replace('([TaskSpec(id="a"), ', '([TaskSpec(id="a", data="a"), '))
    assert run(sys.executable, program, cwd=tmp_path) == f"the Python program of {version} passes\n"


@pytest.mark.parametrize("part", PARTS)
def test_released_calls_of_functions_are_read_and_executed(tmp_path, part):
    with releases.members(1, tmp_path, *released_state.FLAGS) as (member,):
        releases.unpack("2863532-level11-killed", member.directory)
        with witan.Client(member.run(None).wait_ready().endpoint, user="root", password="fixture") as client:
            queue = client.queue(f"/{part}/calls")

            @queue.task(name="billing.total")
            def total(prices, discount=0):
                return {"größe": sum(prices) - discount}

            with queue.function_worker():
                assert [total.by_id(name).result(60) for name in ("done", "waiting")] == [{"größe": 3}, {"größe": 6}]
