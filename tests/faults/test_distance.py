"""The recommended cluster with one member at a far site."""

import signal
import time

import pytest

from clusters.long_link import LongLink
from waiting import eventually


class Sites:
    """The far member has the lower id of the two followers, so that the order of ids would make it the successor."""

    def __init__(self, cluster):
        self.leader = cluster.leader()
        followers = [one for one in cluster.members if one is not self.leader]
        app = cluster.grant("app", "--write=/app/")
        self.clients = {one: app.etcd(one) for one in cluster.members}
        self.far, self.near = sorted(followers, key=lambda one: self.clients[one].get(b"/app/").header.member_id)
        app.site = self.far.site  # the client of the far member runs on that machine
        self.clients[self.far] = app.etcd(self.far)
        self.link = LongLink(self.far, 0.15)
        for _ in range(5):  # meanwhile, the leader measures the new distance
            self.clients[self.far].put(b"/app/key", b"first")

    def successor(self):
        """Returns the former follower that leads now, or None."""
        statuses = {one: self.clients[one].call("Status") for one in (self.near, self.far)}
        return next((one for one, status in statuses.items() if status.leader == status.header.member_id), None)


@pytest.mark.long
def test_far_member_applies_without_a_second_round_trip_and_is_no_successor(make_recommended):
    sites = Sites(make_recommended(3))
    with sites.clients[sites.far].watch() as watch:
        watch.create(b"/app/key")
        sites.link.is_mute = True
        sites.clients[sites.leader].put(b"/app/key", b"unacknowledged")
        assert watch.events(1)[0].kv.value == b"unacknowledged"
    sites.link.is_mute = False
    sites.clients[sites.far].put(b"/app/key", b"last")
    assert sites.clients[sites.far].value(b"/app/key") == b"last"
    sites.leader.stop()
    assert eventually(sites.successor) is sites.near


@pytest.mark.long
@pytest.mark.soak
def test_starved_leader_hands_over_to_the_near_member(make_recommended):
    sites = Sites(make_recommended(3))
    deadline = time.monotonic() + 90
    while "alone is slow" not in sites.leader.log():
        assert time.monotonic() < deadline, "the leader has not handed over"
        sites.leader.process.send_signal(signal.SIGSTOP)
        time.sleep(0.2)
        sites.leader.process.send_signal(signal.SIGCONT)
        time.sleep(0.04)
    assert eventually(sites.successor) is sites.near


@pytest.mark.long
def test_mirror_copies_every_change_of_a_busy_key_over_a_long_link(make_recommended):
    """With a round trip for each change, the copy would take more than two minutes."""
    cluster = make_recommended()
    writer = cluster.grant("app", "--write=/a/", "--read=/b/").etcd()
    mirror = cluster.grant("mirror", "--read=/a/", "--write=/b/", "--write=/witan/mirrors/")
    mirror.start(f"witan mirror /a/ --to-context {mirror.variables['WITAN_CONTEXT']} --to-prefix /b/")
    eventually(lambda: "following" in mirror.log())
    LongLink(mirror, 0.15)
    values = [b"%d" % number for number in range(1000)]
    with writer.watch() as watch:
        watch.create(b"/b/busy")
        assert watch.receive().created
        for value in values:
            writer.put(b"/a/busy", value)
        eventually(lambda: writer.value(b"/b/busy") == values[-1], 40)
        assert [event.kv.value for event in watch.events(len(values))] == values
