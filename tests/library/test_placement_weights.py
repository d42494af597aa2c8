"""`witan placement weights` with real participants."""

import json

import pytest

from clients.placements import Placement, replicas


@pytest.fixture
def db(shop, tmp_path):
    with Placement(shop, "/shop/" + tmp_path.name, tmp_path) as placement:
        yield placement


def test_dry_run_shows_the_moves_and_impossible_weights_stop_nothing(db):
    db.form("--partitions 12 --replicas 2", "abc", "--capacities cpu=400")
    db("weights", "--dimension cpu=10/1 --dimension disk=1/1000")
    before = set(replicas(db.complete("abc")))
    hot = [number for name, number in before if name == "a"]
    flags = " ".join(f"--set {number}:cpu=40" for number in hot)
    plan = db.json("weights", flags + " --dry-run")
    assert max(each["utilisation"] for each in plan["before"]) == 0.8 and db.json("weights")["weights"] == {}

    db("weights", flags)
    after = set(replicas(db.complete("abc")))
    assert after - before == {(move["to"], move["partition"]) for move in plan["moves"] if not move["primary"]}
    assert db.json("weights")["participants"] == plan["after"]
    assert max(each["utilisation"] for each in plan["after"]) == 0.6
    assert db.json("weights", f"--set {hot[0]}:cpu=41 --dry-run")["moves"] == []

    assert "partition 3 (cpu 10, disk 5000)" in db("weights", "--set 3:disk=5000").stdout
    assert "partition 3 (" in db.complete("abc")["problems"][0]
    db("create", "--partitions 12 --replicas 2")
    db("weights", "--off")
    assert [each["replicas"] for each in db.complete("abc")["participants"]] == [8, 8, 8]


def test_file_sets_many_weights_and_wrong_input_changes_nothing(db):
    db("create", "--partitions 250")
    file, weights = db.directory / "weights.json", {str(number): {"cpu": number} for number in range(250)}
    file.write_text(json.dumps(weights, indent=1), encoding="utf-8-sig", newline="\r\n")
    assert db.json("weights", f"--dimension cpu=1/100 --file {file}")["weights"] == weights
    before = db.entries()
    for text in ("", "[]", '{"x": {}}', '{"1": {"cpu": -1}}', '{"1": {"cpu": 1.5}}', '{"1": {"cpu": null}}'):
        file.write_text(text)
        db.refuses("weights", f"--file {file}", "--file", code=2)
    file.write_text('{"6": {"cpu": 1}, "7": {"cpu": 9000.0}}')
    db.refuses("weights", f"--file {file}", "partition 7", code=2)
    db.refuses("weights", "--set 1:cpu=9 --set 250:cpu=1", "there is no partition 250")
    db.refuses("weights", "--set 1:gpu=1", "there is no dimension gpu")
    db.refuses("weights", "--dimension cpu=1/0", "must be between 1 and")
    db.refuses("set", "--own-planner on", "built-in planner")
    assert db.entries() == before
