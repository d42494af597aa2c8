"""One member with data for every page of the console, under names as long as those of a large company."""

import contextlib
import json

import consul_server
import harness
from clients import placements, task_queues
from scenes import access

FOLDER = "/production/eu_central_1/payments_platform/settlement_reconciliation_service"
HOST = "ip-10-142-87-213.eu-central-1.compute.internal.payments.example.com"
SERVICE = "PaymentsSettlementReconciliationGatewayInternal"
POD = "settlement_reconciliation_worker_7d9f8b6c5d_x2k4q"
TASK = "reconcile_merchant_0f8fad5bd9cb469fa16570867728950e_2027_01_01"
URL = f"https://{HOST}:8443/api/v2/settlements/0f8fad5bd9cb469fa16570867728950e/transactions?include=chargebacks"
DOCUMENT = json.dumps({"merchant": 9007199254740993, "callback": URL, "currencies": ["EUR", "CHF"]})

# name -> the address of the page, and a text that the page shows once its data has arrived
PAGES = {
    "cluster": ("cluster", "is the leader"),
    "load": ("load", "/production/"),
    "keys": (f"keys?prefix={FOLDER}/", TASK),
    "search": ("keys?search=merchant", TASK),
    "deleted": (f"keys?prefix={FOLDER}/&deleted=1", POD),
    "key": (f"key?key={FOLDER}/{TASK}", URL),
    "services": ("services", SERVICE),
    "service": (f"services?name={SERVICE}", URL),
    "nodes": ("nodes", HOST),
    "node": (f"nodes?name={HOST}", POD),
    "intentions": ("intentions", SERVICE),
    "datacenters": ("datacenters", "dc1"),
    "sessions": ("sessions", FOLDER),
    "locks": ("locks", FOLDER),
    "groups": ("groups", POD),
    "queues": ("tasks", FOLDER),
    "queue": (f"tasks?name={FOLDER}/queue", URL),
    "task": (f"tasks?name={FOLDER}/queue&task={TASK}", "Last error"),
    "placements": ("placements", FOLDER),
    "placement": (f"placements?name={FOLDER}/shards", POD),
    "placement-end": (f"placements?name={FOLDER}/shards&first=96", POD),
    "configurations": ("configurations", FOLDER),
    "configuration": (f"configurations?name={FOLDER}/settings", POD),
    **{kind: (f"access?kind={kind}", SERVICE) for kind in ("users", "roles", "tokens", "policies")},
}


def _fill_catalog(root):
    service = {"ID": POD, "Service": SERVICE, "Address": HOST, "Port": 8443, "Tags": [TASK]}
    checks = [{"Name": SERVICE, "ServiceID": POD, "Status": "critical", "Output": f"GET {URL}: 503"},
              {"Name": TASK, "Status": "warning", "Output": URL}]
    node = {"Node": HOST, "Address": HOST, "NodeMeta": {"pod": POD}, "Service": service, "Checks": checks}
    assert root.consul("PUT", "catalog/register", node).json
    session = root.consul("PUT", "session/create", {"Name": SERVICE, "Node": HOST, "NodeChecks": [TASK]}).json["ID"]
    assert root.consul("PUT", f"kv{FOLDER}?acquire={session}").json
    intention = f"connect/intentions/exact?source={SERVICE}&destination={POD}"
    assert root.consul("PUT", intention, {"Action": "allow", "Description": URL}).json


def _fill_keys(user):
    for name, value in ((TASK, DOCUMENT.replace("CHF", "USD")), (TASK, DOCUMENT), (POD, DOCUMENT)):
        user.put(f"{FOLDER}/{name}".encode(), value.encode())
    user.delete(f"{FOLDER}/{POD}".encode())
    lease = user.call("LeaseGrant", TTL=3600, ID=0x7ABCDEF012345678).ID
    user.put(f"{FOLDER}/leader/{lease:x}".encode(), URL.encode(), lease=lease)


def _fill_recipes(site, directory):
    queue = site.queue(f"{FOLDER}/queue")
    queue("submit", DOCUMENT, "--id", TASK, "--attempts", "1")
    queue("submit", "x", "--id", "report", "--tag", SERVICE)
    queue("schedule", POD, "--cron", "0 3 29 2 *", "--time-zone", "America/Argentina/Buenos_Aires", "--overlap", "skip")
    queue.work(f"echo 'cannot reach {URL}' >&2; false", "--name", HOST, "--tag", POD)

    shards = site.enter_context(placements.Placement(queue.endpoints, f"{FOLDER}/shards", directory, site.program))
    shards("create", "--partitions 128 --replicas 1")
    shards.start("join", "--id", POD, "--zone", "eu-central-1a", "--address", f"{HOST}:5432", "--", "true")

    (directory / "settings").write_text(DOCUMENT)
    queue.witan("config", "push", "--create", f"{FOLDER}/settings", directory / "settings", "--note", URL)
    queue.witan("quota", "set", f"{FOLDER}/", "--keys", "1000000")
    site.start("config", "follow", f"{FOLDER}/settings", directory / "copy", "--id", POD)
    site.start("group", "join", f"{FOLDER}/group", "--id", POD, program=["cat"])


class Site(access.Callers):
    """Runs commands and opens pages as root."""

    def __init__(self, server, directory):
        super().__init__(server)
        self.program = directory / "witan-as-root"
        login = f"WITAN_USER=root WITAN_PASSWORD={access.password_of('root')}"
        self.program.write_text(f'#!/bin/sh\n{login} exec "{harness.require_witan()}" "$@"\n')
        self.program.chmod(0o700)

    def queue(self, name):
        return self.enter_context(contextlib.closing(task_queues.Queue(self.server.endpoint, name, self.program)))

    def start(self, *words, program=()):
        argv = [self.program, *words, "--endpoints", self.server.endpoint, *(("--", *program) if program else ())]
        self.enter_context(harness.RunningProcess(argv, interactive=False))

    def log_in(self, browser):
        browser.open(self.server.endpoint)
        browser.driver.execute_script("sessionStorage.setItem('witan-token', arguments[0])", self.root.token)

    def open(self, browser, page):
        return browser.open(self.server.endpoint, page)


@contextlib.contextmanager
def started(directory):
    cluster = consul_server.cluster(1, directory / "cluster", "--bcrypt-cost=4")
    with cluster, Site(cluster[0], directory) as site:
        site.consul_token(SERVICE, f'key_prefix "{FOLDER[1:]}/{TASK}" {{ policy = "write" }}')
        site.user = site.new(SERVICE, FOLDER.encode())
        _fill_keys(site.user)
        _fill_catalog(site.root)
        _fill_recipes(site, directory)
        yield site
