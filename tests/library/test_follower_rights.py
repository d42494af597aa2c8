"""A follower of a configuration with the rights of `witan grant`."""

import json

from waiting import eventually

NAME = "/config/limit"


def test_follower_that_may_only_read_is_named_on_both_sides_until_it_may_answer(recommended):
    operator, shop = recommended.operator, recommended.grant("shop", "--read", "/config/")
    operator.witan("grant", "other", "--write", "/other/")
    pushed = operator.execute("witan", "config", "push", NAME, "-", "--json", stdin="10")
    assert json.loads(pushed.stdout)["unasked_users"] == ["shop"] and "--follow" in pushed.stderr
    shop.start(f"witan config follow {NAME} limit --check 'grep -q [0-9]'")
    shop.logs("limit has version 1")
    shop.logs("cannot answer pushes")
    assert f"may only read {NAME}: shop." in operator.execute("witan", "config", "status", NAME).stderr

    operator.witan("grant", "shop", "--follow", NAME)
    eventually(lambda: json.loads(operator.witan("config", "status", NAME, "--json"))["followers"], 60)
    assert "rejects version 2" in operator.witan("config", "push", NAME, "-", stdin="ten", code=1)
    assert "warning" not in operator.execute("witan", "config", "push", NAME, "-", stdin="20").stderr
    assert (shop.folder / "limit").read_text() == "20"
    assert shop.log().count("cannot answer pushes") == 1
