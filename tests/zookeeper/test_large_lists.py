"""Members cache the lists of large znodes. The cache changes neither the answers nor who may read them."""

import re

import zk_client as zk

FOLDER = "/shop/parts"


def test_cached_list_follows_both_apis_and_the_rights_of_each_caller(recommended, shop):
    session, etcd = shop.zookeeper(), shop.etcd()
    etcd.put(FOLDER.encode(), b"")
    names = [f"part-{number:040}" for number in range(1000)]
    assert session.error(zk.multi([zk.create(f"{FOLDER}/{name}") for name in names])) == zk.OK
    for _ in range(2):
        assert session.value(zk.get_children(FOLDER)) == names
    assert float(re.search(r"^witan_child_cache_bytes (\S+)", shop.metrics().text, re.M)[1]) > len("".join(names))

    assert session.error(zk.delete(f"{FOLDER}/{names.pop(500)}")) == zk.OK
    etcd.put(f"{FOLDER}/implied/below".encode(), b"")
    assert session.value(zk.get_children(FOLDER)) == ["implied", *names]

    stranger = recommended.grant("stranger", "--write", "/other/")
    assert stranger.zookeeper().error(zk.get_children(FOLDER)) == zk.NO_AUTH

    recommended.members[0].restart()
    assert shop.zookeeper().value(zk.get_children(FOLDER)) == ["implied", *names]
