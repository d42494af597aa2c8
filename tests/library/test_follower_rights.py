"""A follower of a configuration with the rights of `witan grant`."""

import json

from waiting import eventually

NAME = "/config/limit"


def test_follower_that_may_only_read_fails_unless_it_observes(recommended):
    operator, shop = recommended.operator, recommended.grant("shop", "--read", "/config/")
    operator.witan("config", "push", NAME, "-", "--create", stdin="10")
    assert "--follow" in shop.witan("config", "follow", NAME, "limit", code=1)

    shop.start(f"witan config follow {NAME} limit --observe --check 'grep -q [0-9]'")
    shop.logs("limit has version 1")
    assert json.loads(operator.witan("config", "status", NAME, "--json"))["followers"] == []
    operator.witan("config", "push", NAME, "-", stdin="20")
    eventually(lambda: (shop.folder / "limit").read_text() == "20")
