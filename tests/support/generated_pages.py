"""Makes the tables of the pages of settings, commands, metrics, conditions and routes.

As a script, it writes them, and the alerts of the conditions.
"""

import json
import re
import runpy

import conditions
import harness
from clients.commands import witan

REFERENCE = harness.REPOSITORY / "docs" / "reference"
FOREIGN_COMMANDS = runpy.run_path(str(harness.REPOSITORY / "packaging/man_pages.py"))["FOREIGN_COMMANDS"]
TEXT = r'(?P<help>(?:"(?:\\.|[^"\\])*"\s*)+)'
# An env::Metric, and the short form of ZooKeeper's metrics.
METRICS = (re.compile(r'\{\s*"(?P<name>\w+)",\s*[\w:]*(?P<kind>Counter|Gauge|Histogram),\s*' + TEXT),
           re.compile(r'\b(?P<kind>counter|gauge)\("(?P<name>\w+)",[^"]+' + TEXT))
# The rights of the guards whose names are not RESOURCE_VERB.
RIGHTS = {
    "none": "for_everybody",
    "by item": "by_endpoint",
    "key:write": "key_delete",
    "session:write": "new_session_write",
    "node:write": "own_node_write",
    "node:write or service:write": "catalog_write catalog_delete new_check_write own_check_write",
    "service:write": "new_service_write own_service_use<Verb::Write> authorization_use",
    "service:read": "own_service_use<Verb::Read> decision_read",
    "intentions:read": "match_read",
    "intentions:write": "intention_write",
    "by kind": "config_entry_read config_entry_write",
}
# The commands that each guide describes. The page of the commands itself has the others.
GUIDES = {
    "operate/cluster-file.md": "init cluster",
    "reference/settings.md": "serve",
    "operate/monitoring.md": "status list session",
    "operate/operations.md": "member backup",
    "operate/sharing.md": "quota",
    "operate/agent.md": "agent",
    "operate/mesh.md": "proxy",
    "operate/by-hand.md": "key restore recover",
    "reference/tls.md": "cert",
    "operate/contexts.md": "context grant",
    "operate/security.md": "auth",
    "learn/library/locks.md": "lock elect",
    "learn/guard.md": "services register",
    "learn/library/configuration.md": "config",
    "learn/library/tasks.md": "task",
    "learn/library/messages.md": "group",
    "learn/library/placement-commands.md": "placement",
    "operate/recovery.md": "archive history undo",
    "operate/mirror.md": "mirror",
    "move/check.md": "check",
    "move/from-etcd.md": "etcd import-etcd export-etcd",
    "move/from-zookeeper.md": "zookeeper zookeeper-word import-zookeeper export-zookeeper",
    "move/from-consul.md": "import-consul",
}


def help_of(*words):
    return json.loads(witan("help", *words, "--json", env={}))


def help_of_all():
    """The help of the program, its families and their commands, by their words."""
    found, pending = {}, [()]
    while pending:
        words = pending.pop()
        found[words] = help_of(*words)
        names = [part["name"] for part in found[words]["commands"]]
        pending += [(*words, name) for name in names if words or name not in FOREIGN_COMMANDS]
    return found


def settings():
    yield "flag", "environment variable", "TOML key", "default", "meaning"
    for section in help_of("serve")["sections"]:
        yield f"**{section['title']}**", "", "", "", ""
        for row in section["rows"]:
            if row["term"].startswith(("-h,", "--config ")):
                continue
            parts = re.fullmatch(r"(.+) \(default:? (.+)\)", row["text"])
            assert parts, f"the help must end with (default ...): {row['term']}"
            name = row["term"].split()[0].removeprefix("--")
            variable = "WITAN_" + name.upper().replace("-", "_")
            yield f"`{row['term']}`", f"`{variable}`", f"`{name}`", parts[2], parts[1].replace("*", r"\*")


def command_rows(words, summary):
    """One row for the command, or one for each command of its family."""
    parts = [] if words[0] in FOREIGN_COMMANDS else help_of(*words)["commands"]
    for part in parts:
        yield from command_rows((*words, part["name"]), part["summary"])
    if not parts:
        name = f"`witan {' '.join(words)}`"
        guides = [page for page, names in GUIDES.items() if {words[0], "-".join(words)} & set(names.split())]
        yield f"[{name}](../{guides[0]})" if guides else name, summary.replace("*", r"\*")


def own_commands():
    yield "command", "effect"
    for section in help_of()["sections"]:
        if section["title"] != "Options":
            yield f"**{section['title']}**", ""
            for row in section["rows"]:
                name, *other_names = row["term"].split(", ")
                yield from command_rows((name,), row["text"] + "".join(f" Also `{other}`." for other in other_names))


def consul_commands():
    yield "command of Consul", "effect"
    for name, summary in re.findall(r"^  (\w[\w -]*?)  +(.+)", witan("consul", "--help", env={}), re.MULTILINE):
        yield f"`consul {name}`", summary.replace("*", r"\*")


def exit_codes():
    yield "code", "commands", "meaning"
    common = {(row["term"], row["text"]): ["all"] for row in help_of()["exit_codes"]}
    own = {}
    for words, page in help_of_all().items():
        for row in page["exit_codes"]:
            own.setdefault((row["term"], row["text"]), []).append(f"`{' '.join(words)}`")
    rows = [(code, ", ".join(sorted(names)), text) for (code, text), names in (own | common).items()]
    yield from sorted(rows, key=lambda row: (len(row[0]), row[0], row[1] != "all", row[1]))


def metrics():
    """Reads the source, because many metrics appear only with their feature."""
    yield "metric", "type", "meaning"
    sources = [path for path in (harness.REPOSITORY / "src").rglob("*") if path.suffix in (".cc", ".h")]
    code = "".join(path.read_text() for path in sources if not re.search("_test$|^fake_|^test_", path.stem))
    yield from sorted({(f"`{found['name']}`", found["kind"].lower(), re.sub(r'^"|"\s*"|"\s*$', "", found["help"]))
                       for pattern in METRICS for found in pattern.finditer(code)})


def right_of(guard):
    if re.fullmatch("(acl|agent|event|key|operator|service|session)_(read|write)", guard):
        return guard.replace("_", ":")
    rights = [right for right, guards in RIGHTS.items() if guard in guards.split()]
    assert rights, f"add the guard {guard} to RIGHTS"
    return rights[0]


def routes():
    """The table of guards has a row for each route."""
    yield "path", "method", "right"
    guards = (harness.REPOSITORY / "src/api/consul/acl/guards.cc").read_text()
    rows = re.findall(r'\{"([A-Z]+)", "(/v1/(?!internal/).*)", (.*)\},', guards)
    for method, path, guard in sorted(rows, key=lambda row: row[1]):
        yield f"`{path}{'…' if path.endswith('/') else ''}`", method, right_of(guard)


TABLES = {"settings.md": [settings], "command-line.md": [own_commands, consul_commands, exit_codes],
          "metrics.md": [metrics], "consul-routes.md": [routes], "conditions.md": [conditions.page_rows]}


def current_text(page):
    """Finds each table by its first line, and replaces its rows."""
    text = (REFERENCE / page).read_text()
    for table in TABLES[page]:
        head, *rows = ["| " + " | ".join(cell.replace("|", r"\|") for cell in row) + " |\n" for row in table()]
        head += "|---" * (head.count("|") - 1) + "|\n"
        before, after = text.split(head)
        text = before + head + "".join(rows) + re.sub(r"\A(\|.*\n)*", "", after)
    return text


if __name__ == "__main__":
    for name in TABLES:
        (REFERENCE / name).write_text(current_text(name))
    conditions.ALERTS_FILE.write_text(conditions.alerts_text())
