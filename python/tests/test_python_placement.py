"""Placements through the package."""

import pytest

import witan
from waiting import eventually


def states(placement):
    return [[(one.participant, one.state) for one in part.replicas] for part in placement.status().partitions]


def test_generator_is_no_handler_of_transitions(session):
    def opens(transition):
        yield transition

    with pytest.raises(TypeError, match="would never run"):
        session.participant("/p", id="a").transitions()(opens)


def test_calls_and_tasks_reach_the_primary_and_a_failed_transition_is_reset(client, session):
    placement, router, queue = client.placement("/p"), client.router("/p"), session.queue("/q")
    placement.ensure(witan.PlacementSpec(2, model=witan.LEADER_STANDBY, own_planner=True))
    me, node = session.participant("/p", id="a", address="here", controls=False), session.messenger("/m", id="a")
    me.handler(node, "echo")(lambda request, role: f"{role.partition} {request.keys}")
    node.start()
    disks = {0: "ready"}
    worker = me.worker(queue)(lambda task, role: str(role.partition))
    controller = placement.controller(session, planner=witan.plan_placement)
    with controller, me.transitions()(lambda step: disks[step.partition]), worker:
        eventually(lambda: states(placement) == [[("a", "leader")], [("a", "error")]])
        assert "KeyError: 1" in placement.status().partitions[1].replicas[0].error
        with pytest.raises(witan.NotLeaderError):
            me.enter(1)
        disks[1] = "ready"
        assert placement.reset() == 1
        assert queue.wait(queue.submit(id=witan.partition_task_id(1, "t")).id, 60).result == b"1"
        [(partition, part)] = router.scatter(node, ["k"], "echo").parts.items()
        assert part.reply.body.decode() == f"{witan.partition_of('k', router.partitions())} ['k']"
        assert router.replicas(partition) == [router.find("k")] and router.changes().next(30) == [0, 1]
        with me.enter(partition) as role:
            assert role.fencing_token == router.find("k").fencing_token
        assert not role.stop.wait(0.1)


def test_a_strict_placement_copies_drains_and_changes(client):
    placement, holders, origins = client.placement("/p"), {}, []
    placement.ensure(witan.PlacementSpec(1, replicas=2), strict=True)

    def participant(name):
        def change(step):
            origins.append(step.origin)
            if step.target == "primary":
                holders[name] = placement.holders(step.partition, step.role.fencing_token)
            elif step.origin == "copy":
                holders[step.online_holders[0].id].admit(step.ticket)

        return client.session().participant("/p", id=name, hand_over=1).transitions(storage=name)(change)

    with participant("a"):
        eventually(lambda: states(placement) == [[("a", "primary")]])
        placement.prefer(0, ["a", "b"], force=True)
        with participant("b"):
            eventually(lambda: states(placement) == [[("a", "primary"), ("b", "replica")]])
            sent = []
            holders["a"].replicate(sent.append)
            assert [one.id for one in sent] == ["b"] and {"new-partition", "copy"} <= set(origins)
            assert placement.data_status().partitions == [(holders["a"].read(), "")]
            assert "a" in [move.source for move in placement.plan(without=["a"]).moves]
            placement.drain("a", "restart", 60)
            assert states(placement)[0][0] == ("b", "primary")
            with pytest.raises(witan.LostError):
                holders["a"].remove("b")
    placement.enable("a")
    placement.update(delay=5, min_holders=2)
    assert (placement.settings().spec.delay, placement.settings().durability.min_holders) == (5, 2)
    placement.remove(force=True)
    with pytest.raises(witan.NotFoundError):
        participant("c").run()


def test_weights_and_versions(client):
    placement, disk = client.placement("/p"), {}
    placement.ensure(witan.PlacementSpec(1), strict=True)
    placement.versions().enable(holder_timeout=60)
    placement.weights().apply({0: {"cpu": 5}}, dimensions=[witan.Dimension("cpu", 1, 2)])

    def participant(name):
        me = client.session().participant("/p", id=name, capacities={"cpu": 10}, hand_over=0)
        return me.transitions(storage="disk", version=lambda partition: disk[partition])(lambda step: None)

    with participant("a"):
        eventually(lambda: states(placement) == [[("a", "primary")]])
        assert placement.weights().status().participants == [witan.ParticipantLoad("a", {"cpu": 5}, {"cpu": 10}, 0.5)]
        assert "partition 0 (cpu 11)" in placement.weights().plan({0: {"cpu": 11}}).plan.problems[0]
    with participant("renamed"):
        eventually(lambda: "KeyError: 0" in placement.data_status().partitions[0][1])
        disk[0] = (1, 2)
        eventually(lambda: states(placement) == [[("renamed", "primary")]])
    assert placement.versions().status() == witan.VersionStatus(True, 60, 0, [])
    with pytest.raises(witan.RefusedError):
        placement.versions().keep_data_of(0, "a")
    assert placement.versions().give_up("a") == 0
