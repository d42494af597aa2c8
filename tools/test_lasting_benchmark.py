"""The pauses, the goals and the kept results of `./dev bench failover --lasting`."""

import dataclasses
import pathlib
import sys

import pytest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "bench"))

from _lasting_goals import KINDS, Cell, Figures, Line, Times, combined, figures_of, longest_pause_s, verdict
from _lasting_results import Results, fingerprint, rows, table

TIMES = Times(began=10, healed=20, ended=22)
RELEASES = {"witan": "a", "etcd": "3.7", "zookeeper": "3.8", "consul": "1.7"}
OURS, ETCD = Cell("witan", "cut", "leader"), Cell("etcd", "cut", "leader")


def figures(pause_s, lost=0):
    return Figures(clients=6, at_victim=2, lost=lost, pause_s=pause_s, write_pause_s=pause_s, write_share=0.5)


def keep(results, cell, pause_s):
    results.keep(results.new_name(cell), {"kinds": dict.fromkeys(KINDS, dataclasses.asdict(figures(pause_s)))})


@pytest.mark.parametrize("moments, expected_s", [
    (range(30), 1),
    ([1, *range(9, 30)], 1),  # a pause during the start
    ([9, *range(14, 30)], 5),
    ([*range(13), *range(16, 30)], 4),
    ([*range(15), 29], 8),  # the client is not served again within the observation
    ([], 12),
])
def test_pause_spans_the_edges_of_the_observation(moments, expected_s):
    assert longest_pause_s(list(moments), TIMES) == expected_s


def test_served_clients_do_not_hide_a_waiting_client():
    lines = [Line(time, "well", word) for time in range(30) for word in ("wrote", "saw")]
    lines += [Line(time, "ill", "wrote") for time in range(30) if not 12 < time < 15]
    lines += [Line(time, "ill", "saw") for time in range(30) if not 12 < time < 19]
    lines += [Line(5, "well", "lost"), Line(13, "ill", "lost"), Line(21, "ill", "lost")]
    assert figures_of(lines, KINDS["go"], TIMES, 1) == Figures(2, 1, 1, pause_s=7, write_pause_s=3, write_share=18 / 40)


def test_repeats_give_the_median_pause_and_every_lost_session():
    found = combined([figures(1), figures(9, lost=1), figures(5)])
    assert (found.pause_s, found.lost, found.clients) == (5, 1, 18)


@pytest.mark.parametrize("kind, fault, ours, original, expected", [
    ("library", "silent", figures(4), None, "met"),
    ("library", "silent", figures(4.1), None, "MISSED: pause"),
    ("agent", "cut", figures(5), figures(30), "MISSED: pause"),
    ("agent", "disk", figures(8), figures(1), "met"),
    ("agent", "large", figures(8.1), None, "MISSED: pause"),
    ("library", "loss", figures(50), None, "met"),
    ("library", "loss", figures(1, lost=1), None, "MISSED: sessions"),
    ("curator", "silent", figures(11.9), figures(10), "met"),
    ("curator", "silent", figures(12.1, lost=1), figures(10, lost=2), "MISSED: sessions, pause"),
    ("kube", "frozen", figures(40, lost=2), figures(40), "met, but for the client's timeouts"),
    ("kube", "cut", figures(1, lost=2), figures(40), "MISSED: sessions"),
    ("go", "frozen", figures(1, lost=2), figures(40), "MISSED: sessions"),
    ("kazoo", "cut", figures(1), None, "open: no original"),
    ("kazoo", "cut", None, figures(1), "open"),
])
def test_verdict_follows_the_goals(kind, fault, ours, original, expected):
    assert verdict(KINDS[kind], fault, ours, original) == expected


def test_later_call_runs_only_the_missing_runs(tmp_path):
    results = Results(tmp_path, RELEASES, 60)
    keep(results, OURS, 1)
    results.new_name(ETCD).with_suffix(".part").write_text("{")
    assert Results(tmp_path, RELEASES, 60).missing([OURS, ETCD], 1) == [ETCD]
    assert Results(tmp_path, RELEASES, 60).missing([OURS, ETCD], 2) == [ETCD, OURS, ETCD]
    assert Results(tmp_path, RELEASES, 10).missing([OURS, ETCD], 1) == [OURS, ETCD]


def test_new_program_reuses_only_the_runs_of_the_originals(tmp_path):
    def results_with(content):
        (tmp_path / "witan").write_text(content)
        return Results(tmp_path, RELEASES | {"witan": fingerprint(tmp_path / "witan")}, 60)

    keep(results_with("old"), OURS, 1)
    keep(results_with("old"), ETCD, 5)
    results = results_with("new")
    assert results.missing([OURS, ETCD], 1) == [OURS]
    assert {row.verdict for row in rows(results, [("cut", "leader")])} == {"open"}
    keep(results, OURS, 7)
    assert table(list(rows(results, [("cut", "leader")]))).endswith("Goals: 0 met, 4 missed, 2 open.")
