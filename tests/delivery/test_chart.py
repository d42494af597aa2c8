"""Lints and renders the chart without a cluster. test_kubelet.py runs it."""

import json
import re
import subprocess

import pytest
import yaml

import harness
from clients.commands import witan
from clusters.kubernetes_bed import programs_of
from library_package import run

pytestmark = pytest.mark.long

CHART = harness.REPOSITORY / "deploy/chart"
EVERYTHING = {
    "replicas": 5, "recover": "witan-1:ab", "certHosts": ["witan.example.net"], "tolerations": [{"operator": "Exists"}],
    "settings": {"snapshot-entries": 1000000, "log-format": "json", "zookeeper-listen": False, "console": False},
    "serviceAccount": {"create": True, "annotations": {"role": "backups"}},
    "podAnnotations": {"note": "a: \"b\"\n{{ c }}"},
    "monitoring": {"podMonitor": True, "alerts": True, "labels": {"team": "a"}},
    "archive": {"to": "s3://b/new", "settings": {"keep": "14d"}}, "restore": {"from": "s3://b/old", "to": 12345678},
    "backups": {"credentialsSecret": "s3", "keySecret": "key"},
}


def helm(*words, values, code=0):
    done = subprocess.run([programs_of("kubernetes-helm") / "helm", *words, "--values=-"], env={}, text=True,
                          input=json.dumps({"image": "witan:1"} | values), capture_output=True, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stderr if code else done.stdout


def rendered(values, *flags):
    documents = yaml.safe_load_all(helm("template", "witan", CHART, "--namespace=team", *flags, values=values))
    return {(one["kind"], one["metadata"]["name"]): one for one in documents if one}


def members_of(values):
    return rendered(values)["StatefulSet", "witan"]["spec"]


@pytest.mark.parametrize("values", [{}, EVERYTHING])
def test_chart_is_valid_and_the_same_at_each_rendering(values):
    helm("lint", "--strict", CHART, values=values)
    objects = rendered(values)
    assert objects == rendered(values, "--is-upgrade", "--no-hooks", "--api-versions=monitoring.coreos.com/v1")
    assert all(one["metadata"]["namespace"] == "team" and kind != "Secret" for (kind, _), one in objects.items())
    source = "".join(file.read_text() for file in (CHART / "templates").iterdir())
    assert not re.findall(r"lookup|\.Capabilities|\.Chart\.(?!AppVersion)|lifecycle", source)


def test_version_is_that_of_the_program():
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
    assert chart["appVersion"] == chart["version"] in witan("--version")
    for image, tag in (({"repository": "a/b"}, chart["version"]), ({"repository": "a/b", "tag": "next"}, "next")):
        assert members_of({"image": image})["template"]["spec"]["containers"][0]["image"] == f"a/b:{tag}"


def test_values_reach_the_pods_unchanged_as_flags_that_exist():
    objects, arguments = rendered(EVERYTHING), set()
    for owner in (("StatefulSet", "witan"), ("Deployment", "witan-archiver")):
        pod = objects[owner]["spec"]["template"]
        assert EVERYTHING["podAnnotations"].items() <= pod["metadata"]["annotations"].items()
        (container,) = pod["spec"]["containers"]
        assert {one["name"] for one in container["volumeMounts"]} - {"data"} <= {
            one["name"] for one in pod["spec"]["volumes"]}
        flags = {word.partition("=")[0] for word in container["args"] if word.startswith("--")}
        assert flags <= set(witan(container["args"][0], "--help").split())
        arguments.update(container["args"])
    assert {"--snapshot-entries=1000000", "--restore-to=12345678", "--keep=14d"} <= arguments
    assert {"--zookeeper-listen=off", "--console=false"} <= arguments


def test_pods_get_account_and_resources_and_affinity_keeps_the_spread():
    rules, own = "requiredDuringSchedulingIgnoredDuringExecution", {"topologyKey": "rack"}
    affinity = {"podAntiAffinity": {rules: [own]}, "podAffinity": {rules: [own]}}
    objects = rendered(EVERYTHING | {"affinity": affinity})
    member, archiver = (objects[owner]["spec"]["template"]["spec"]
                        for owner in (("StatefulSet", "witan"), ("Deployment", "witan-archiver")))
    (spread,) = members_of({})["template"]["spec"]["affinity"]["podAntiAffinity"][rules]
    assert member["affinity"] == affinity | {"podAntiAffinity": {rules: [own, spread]}}
    assert archiver["affinity"] == affinity
    for pod in (member, archiver):
        assert objects["ServiceAccount", pod["serviceAccountName"]]["metadata"]["annotations"] == {"role": "backups"}
        assert pod["containers"][0]["resources"]["requests"]["memory"]


def test_size_and_archiver_restart_no_member_and_no_value_changes_the_selector():
    plain = members_of({})
    changed = {"members": 5, "replicas": 7, "archive": EVERYTHING["archive"], "backups": EVERYTHING["backups"]}
    assert members_of(changed)["template"] == plain["template"]
    other = members_of(EVERYTHING | {"image": "witan:2", "podLabels": {"app.kubernetes.io/name": "other"}})
    assert all(other[field] == plain[field] for field in ("selector", "volumeClaimTemplates", "serviceName"))
    assert other["template"]["metadata"]["labels"] == plain["selector"]["matchLabels"]


def test_other_name_replaces_that_of_the_release_everywhere():
    renamed = helm("template", "parent", CHART, values=EVERYTHING | {"fullnameOverride": "witan"})
    assert renamed == helm("template", "witan", CHART, values=EVERYTHING)


def test_each_list_and_map_can_be_removed():
    defaults = yaml.safe_load((CHART / "values.yaml").read_text())
    assert rendered({name: None for name, value in defaults.items() if value in ([], {})}) == rendered({})


def test_platform_can_choose_user_and_group():
    assert not re.search(r"runAsUser|runAsGroup|fsGroup\b", str(members_of({"podSecurityContext": {"fsGroup": None}})))


@pytest.mark.parametrize(("values", "complaint"), [
    ({"image": ""}, "set `image`"),
    ({"image": {"tag": "1"}}, "set `image`"),
    ({"replica": 5}, "'replica' not allowed"),
    ({"members": 5, "replicas": 3}, "lower only `members` first"),
    ({"recover": "witan-0"}, "/recover"),
    ({"recover": "release-name-3:ab"}, "must name the pod of a member"),
    ({"restore": {"from": "s3://a"}, "mayFound": False}, "mayFound=false forbids a restore"),
    ({"settings": {"spare": True}}, "no spares"),
    ({"settings": {"data-dir": "/tmp"}}, "sets data-dir itself"),
    ({"archive": {"to": "/tmp/backups"}}, "would end with its pod"),
    ({"restore": {"to": 5}}, "need restore.from"),
])
def test_wrong_values_are_refused(values, complaint):
    assert complaint in helm("template", CHART, values=values, code=1)


def test_alerts_are_valid_and_watch_the_job_of_this_release(tmp_path):
    objects = rendered(EVERYTHING)
    job = objects["PodMonitor", "witan"]["spec"]["podMetricsEndpoints"][0]["relabelings"][0]["replacement"]
    rules = objects["PrometheusRule", "witan"]["spec"]
    assert set(re.findall(r'job=~?"(.*?)"', str(rules))) == {job} == {"witan/team/witan"}
    (tmp_path / "rules.yml").write_text(json.dumps(rules))
    count = (CHART.parent / "monitoring/alerts.yml").read_text().count("- alert:") + 2
    assert f"{count} rules found" in run("promtool", "check", "rules", tmp_path / "rules.yml")


def test_alerts_have_the_namespace_and_report_a_dead_archiver_within_minutes(tmp_path):
    rules = rendered(EVERYTHING)["PrometheusRule", "witan"]["spec"]
    assert {rule["labels"].get("namespace") for rule in rules["groups"][0]["rules"]} == {"team"}
    assert "WitanArchiverBehind" not in str(rendered(EVERYTHING | {"archive": {}}))
    tests = []
    for ages, fires in (("0+60x12", 1), ("_x12", 1), ("40x12", 0)):
        series = [{"series": name + '{job="witan/team/witan"}', "values": values}
                  for name, values in (("witan_backup_age_seconds", ages), ("witan_members", "3x12"))]
        check = {"expr": 'count(ALERTS{alertname="WitanArchiverBehind",alertstate="firing"}) or vector(0)',
                 "eval_time": "11m", "exp_samples": [{"labels": "{}", "value": fires}]}
        tests.append({"interval": "1m", "input_series": series, "promql_expr_test": [check]})
    (tmp_path / "rules.yml").write_text(json.dumps(rules))
    (tmp_path / "test.yml").write_text(json.dumps({"rule_files": ["rules.yml"], "tests": tests}))
    run("promtool", "test", "rules", tmp_path / "test.yml")


def test_budgets_spare_all_but_one_staying_pod_and_every_leaving_voter():
    objects = rendered({"members": 3, "replicas": 7})
    for name, operator, available in (("witan", "In", 2), ("witan-leaving", "NotIn", 4)):
        budget = objects["PodDisruptionBudget", name]["spec"]
        (pods,) = budget["selector"]["matchExpressions"]
        assert (budget["minAvailable"], pods["operator"]) == (available, operator)
        assert pods["values"] == ["witan-0", "witan-1", "witan-2"]
