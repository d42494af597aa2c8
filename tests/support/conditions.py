"""The table of conditions: the alerts that follow from it, and what they do with the metrics of real members."""

import functools
import json
import re
import subprocess
import tempfile
import textwrap
import time

import yaml

import harness
from clients.commands import witan

ALERTS_FILE = harness.REPOSITORY / "deploy/monitoring/alerts.yml"
MARK = "      # tests/support/generated_pages.py writes the further rules from src/services/status/conditions.cc.\n"


@functools.cache
def table():
    """The rows by name."""
    return {row["name"]: row for row in json.loads(witan("status", "--conditions", env={}))["conditions"]}


def problems_in(status):
    """The conditions of `witan status --json` that make its verdict worse than healthy."""
    return [one for one in status["conditions"] if one["weight"] not in ("warning", "note")]


def alerts():
    """The rows that have an alert, by the name of the alert."""
    found = {}
    for row in table().values():
        if "alert" in row:
            found.setdefault(row["alert"]["name"], []).append(row)
    return found


def _query(rows):
    first = rows[0]
    assert {(row["sight"], row["labels"]) for row in rows} == {(first["sight"], first["labels"])}, rows
    if first["sight"] == "all members":
        return first["alert"]["query"]
    names = "|".join(row["name"] for row in rows)
    selectors = ['job=~"witan.*"', f'condition={"~" if len(rows) > 1 else ""}"{names}"', first["alert"]["only"]]
    series = f"witan_condition{{{', '.join(filter(None, selectors))}}}"
    if first["sight"] == "member":
        return f"{series} == 1"
    return f"max by ({', '.join(filter(None, ['job', 'condition', *first['labels'].split(',')]))}) ({series}) == 1"


def alerts_text():
    """The file of alerts, as it should be."""
    text = ALERTS_FILE.read_text().split(MARK)[0] + MARK
    for name, rows in alerts().items():
        alert = rows[0]["alert"]
        query = textwrap.indent(textwrap.fill(_query(rows), 110, break_long_words=False), " " * 10)
        text += f"      - alert: {name}\n        expr: >-\n{query}\n"
        text += f"        for: {alert['wait']}\n" if alert["wait"] else ""
        text += f"        labels: {{severity: {alert['severity']}}}\n"
        text += f"        annotations: {{summary: {json.dumps(alert['summary'])}}}\n"
    return text


def page_rows():
    def readable(text):
        return re.sub(r"\{(\w+)\}", lambda found: found[1].upper(), text)

    def with_links(text):
        return re.sub(r"docs/((?:\w+/)*([\w-]+\.md)[#\w-]*)", r"[\2](../\1)", text)

    yield "condition", "weight", "sentence", "advice", "alert"
    for name, row in table().items():
        alert = alerts()[row["alert"]["name"]][0]["alert"] if "alert" in row else None
        firing = f"`{alert['name']}`" + (f" after {alert['wait']}" if alert["wait"] else "") if alert else ""
        star = " \\*" if row["sight"] == "all members" else ""
        yield f"`{name}`{star}", row["weight"], readable(row["sentence"]), with_links(readable(row["advice"])), firing


def rules():
    return yaml.safe_load(ALERTS_FILE.read_text())["groups"][0]["rules"]


def samples_of(page):
    """The values of a page of metrics by their series. The clock becomes its difference from this machine's."""
    samples = {series: float(value) for series, value in re.findall(r"^(\w.*) (\S+)$", page, re.MULTILINE)}
    if "witan_clock_seconds" in samples:
        samples["witan_clock_seconds"] -= time.time()
    return samples


def _input_series(moments, metrics):
    """`moments` has pairs of minutes and the samples by instance. None stands for a member that does not answer."""
    minutes = [samples for count, samples in moments for _ in range(count)]
    found = {}
    for minute, instances in enumerate(minutes):
        for instance, samples in instances.items():
            for series, value in ({"up": 0} if samples is None else samples | {"up": 1}).items():
                name, _, labels = series.rstrip("}").partition("{")
                if name in metrics:
                    labelled = f'{name}{{job="witan",instance="{instance}",{labels}}}'
                    values = found.setdefault(labelled, ["stale"] * len(minutes))
                    values[minute] = f"{value + (60 * minute if name == 'witan_clock_seconds' else 0):f}"
    return [{"series": series, "values": " ".join(values)} for series, values in found.items()]


def fired(chosen_rules, moments):
    """Lets Prometheus run the rules on real samples, each of which lasts for minutes. Returns the alerts that fire."""
    minutes = sum(count for count, _ in moments)
    metrics = {word for rule in chosen_rules for word in re.findall(r"\w+", rule["expr"])}
    check = {"expr": f'count by (alertname) (max_over_time(ALERTS{{alertstate="firing"}}[{minutes}m]))',
             "eval_time": f"{minutes - 1}m", "exp_samples": []}
    test = {"interval": "1m", "input_series": _input_series(moments, metrics), "promql_expr_test": [check]}
    with tempfile.NamedTemporaryFile("w") as rule_file, tempfile.NamedTemporaryFile("w") as test_file:
        json.dump({"groups": [{"name": "witan", "rules": chosen_rules}]}, rule_file)
        json.dump({"rule_files": [rule_file.name], "evaluation_interval": "1m", "tests": [test]}, test_file)
        rule_file.flush()
        test_file.flush()
        command = ["promtool", "test", "rules", test_file.name]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
    names = set(re.findall(r'alertname=\\?"(\w+)', done.stdout + done.stderr))
    assert (done.returncode == 0) == (not names), done.stdout + done.stderr
    return names


def fires(alert, instances):
    """Whether the alert fires if the members keep these samples for longer than its wait."""
    (rule,) = (rule for rule in rules() if rule["alert"] == alert)
    wait = rule.get("for", "0m")
    return alert in fired([rule], [(int(wait[:-1]) * {"m": 1, "h": 60}[wait[-1]] + 2, instances)])
