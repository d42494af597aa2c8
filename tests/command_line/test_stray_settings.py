"""Settings that have no effect, that belong to another program, that end with a line break, or that are missing."""


from clusters.machines import READY


def test_missing_cluster_file_stops_the_start(recommended):
    (plain,) = recommended.network.add("plain")
    for command in ("WITAN_CLUSTER=prod witan serve", "witan serve --cluster prod"):
        assert "cannot use the cluster file" in plain.run(command, 2)


def test_each_setting_without_effect_is_a_warning(recommended):
    (machine,) = recommended.network.add("idle")
    idle = ["--hold-writes=2s", "--cert-lifetime=1h", "--replace-after=1m", "--dns-token=a", "--plain-ports=etcd"]
    machine.start("witan serve --dns-listen off --zookeeper-4lw ruok " + " ".join(idle))
    machine.logs(READY)
    assert all(flag.partition("=")[0] + " has no effect" in machine.log() for flag in idle)
    assert machine.log().count("has no effect") == len(idle)


def test_line_break_is_no_part_of_a_token_but_stays_in_a_stored_name(recommended):
    (member,), secret = recommended.members, "5f0c7a52-93f1-4b0e-8d55-0d4c1c7e2a10"
    recommended.operator.run(f"witan consul acl token create -templated-policy=builtin/dns -secret={secret}")
    recommended.operator.run("witan consul services register -name=db -address=10.9.0.77 -port=1")
    member.restart(rf"--dns-token $'{secret}\r\n' --zone $'a\n'")
    member.retry("dig +short -p 8600 @127.0.0.1 db.service.consul | grep 10.9.0.77")
    assert "line break at the end of --zone is part of its value" in member.log()


def test_healthy_status_names_the_members_that_may_found(recommended):
    assert "may_found" not in recommended.settles()
    recommended.members[0].restart("--may-found true")
    assert recommended.settles()["may_found"] == ["n1"]
    assert "remove --may-found true" in recommended.operator.witan("status")
    recommended.members[0].restart()


def test_change_of_the_seed_names_the_flag_that_keeps_old_contexts_working(make_recommended):
    cluster = make_recommended()
    app, flag = cluster.grant("app", "--write", "/app/"), f"--cert-hosts {cluster.seed}"
    cluster.network.publish(cluster.members, "new.test")
    cluster.operator.run(f"sed -i '/^seeds/s/{cluster.seed}/new.test/' cluster.secret")
    assert flag in cluster.operator.run("witan cluster context cluster.secret")
    cluster.members[0].restart()
    assert "--cert-hosts" in app.witan("put", "/app/a", "1", code=1)
    cluster.members[0].restart(flag)
    app.witan("put", "/app/a", "1")
