"""The checks of the year reject wrong histories, and its plan has every event."""

import itertools

import year_events
from year_history import MARGINS, POOL_LIMITS, growth, lost_writes, overgrown_pools, repetitions, wrong_holders
from year_operator import CAUSES
from year_work import RESUME_S

import harness


def record(begun, ended, **fields):
    return {"what": "test", "host": "app1", "begun": begun, "ended": ended} | fields


def test_write_may_be_lost_only_in_a_span_that_was_taken_back():
    writes = [record(10, 11, key="a")]
    assert not lost_writes(writes, {"a"}, [])
    assert not lost_writes(writes, set(), [(10.5, 20)])
    assert lost_writes(writes, set(), [(0, 9), (12, 20)])


def test_value_may_return_only_after_a_restore_of_an_earlier_state():
    uses = [record(10, 11, once=1), record(30, 31, once=1)]
    assert not repetitions(uses, [(5, 20)])
    for taken_back in ([], [(15, 20)], [(5, 40)]):
        assert repetitions(uses, taken_back)


def test_holders_must_keep_to_their_shares_and_have_rising_tokens():
    halves = [record(begun, 10, held="a", share=0.5) for begun in (1, 2, 3)]
    assert not wrong_holders(halves[:2])
    assert wrong_holders(halves)
    leader = [record(1, ended, held="a", share=1, token=5) for ended in (2, 4)]
    assert not wrong_holders([*leader, record(5, 6, held="a", share=1, token=6)])
    assert wrong_holders([*leader, record(3, 6, held="a", share=1, token=6)])
    assert wrong_holders([*leader, record(5, 6, held="a", share=1, token=5)])


def test_growth_beyond_a_margin_is_found():
    first = dict.fromkeys(MARGINS, 0)
    assert not growth("a", first, MARGINS, MARGINS)
    for unit, margin in MARGINS.items():
        assert growth("a", first, first | {unit: margin + 1}, MARGINS)


def test_pool_beyond_its_limit_is_found():
    assert not overgrown_pools("a", POOL_LIMITS)
    for pool, limit in POOL_LIMITS.items():
        assert overgrown_pools("a", POOL_LIMITS | {pool: limit + 1})


def test_each_seed_has_every_event_in_an_order_of_its_own():
    plans = [tuple(itertools.islice(year_events.rounds(seed), year_events.ROUNDS_WITH_ALL)) for seed in "112"]
    assert plans[0] == plans[1] != plans[2]
    for plan in plans:
        assert set(itertools.chain(*plan)) == {year_events.upgrade, *year_events.OF_CLUSTER,
                                               *year_events.OF_APPLICATIONS, year_events.scale_in_and_out}


def test_manual_has_the_time_and_the_events_for_an_operator():
    page = (harness.REPOSITORY / "docs/internals/guarantees/year.md").read_text()
    guide = (harness.REPOSITORY / "docs/learn/resuming.md").read_text()
    table = guide.partition("## Events that need an operator")[2].partition("\n## ")[0]
    assert [line.split(" | ")[0][2:] for line in table.splitlines() if line.startswith("| ")][1:] == list(CAUSES)
    assert f"within {RESUME_S} s" in page
