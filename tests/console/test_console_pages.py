"""Tasks, JSON, filters, unsaved edits and the layout of the console in Chromium. All tests share one member."""

import importlib
import json
import random
from datetime import UTC, datetime

import pytest

from scenes import console_site
from scenes.console_site import FOLDER, HOST, POD, SERVICE, TASK
from waiting import eventually

pytestmark = pytest.mark.long

MARKUP = "<img src=x>"

# Returns the elements that reach beyond the window, or whose content is wider than their box. A placeholder becomes the
# value of its field, because only a value has a width.
CLIPPED = """
    for (const field of document.querySelectorAll('input[placeholder]')) field.value = field.placeholder;
    const isClipped = (one) => one.getBoundingClientRect().right > document.documentElement.clientWidth + 1 ||
        (one.clientWidth > 0 && one.scrollWidth > one.clientWidth + 1);
    return [...document.querySelectorAll('body *')]
        .filter(isClipped).map(one => one.outerHTML.slice(0, 100));"""


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with console_site.started(tmp_path_factory.mktemp("site")) as started:
        yield started


@pytest.fixture(scope="module")
def chromium(site, tmp_path_factory):
    # Only `./dev test --all` installs Selenium, and the other runs collect this file, too.
    with importlib.import_module("clients.browser").started(tmp_path_factory.mktemp("profile")) as started:
        started.driver.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": "UTC"})
        site.log_in(started)
        yield started


@pytest.fixture
def page(chromium):
    yield chromium
    assert (chromium.all("main img"), chromium.complaints()) == ([], [])


def put_record(site, key, **fields):
    site.root.put(key.encode(), json.dumps({"format": 1, **fields}).encode())


def test_task_page_follows_a_task_until_its_deletion(page, site, tmp_path):
    queue = site.queue("/mail")
    queue("submit", f'{{"to":"{MARKUP}"}}', "--id", "a&b", "--attempts", "1")
    site.open(page, "tasks?name=/mail").click("a&b").sees("State waiting", "Submitted 2", f'"to": "{MARKUP}"')
    page.click("Cancel a&b").click("Cancel the task").sees("State cancelled", "Ended 2")
    queue.work(f"cat {tmp_path}/result || {{ echo '{MARKUP}' >&2; false; }}", "--name", "mailer")
    page.click("Retry a&b").sees("State failed", "Attempts 1 of 1", "Last worker mailer")
    page.sees(MARKUP, within="h2 + pre")
    (tmp_path / "result").write_text('{"sent":1}')
    page.click("Retry a&b").sees("State done", "Retried 2 times", '"sent": 1')
    site.root.delete(b"/mail/state/tasks/a&b")
    page.sees("The task does not exist.")


def test_task_page_shows_large_binary_missing_and_unreadable_values(page, site):
    put_record(site, "/odd/state/tasks/a", state="done", data_size=300_000, result_size=2)
    site.root.put(b"/odd/data/a", b"line\n" * 60_000)
    site.root.put(b"/odd/results/a", b"\0\xff")
    site.open(page, "tasks?name=/odd&task=a").sees("large value of 293.0 KiB", "binary value of 2 B", "Download")
    site.root.delete(b"/odd/data/a")
    site.open(page, "tasks?name=/odd&task=a").sees("The key of this value was deleted.")
    site.root.put(b"/odd/state/tasks/a", MARKUP.encode())
    site.open(page, "tasks?name=/odd&task=a").sees("Unreadable record", MARKUP)


WORKER = "0123456789abcdef/1f"
SUBMITTED = {"priority": -2, "tags": ["gpü"], "after": ["first"], "sequence": 3, "data_size": 1, "max_attempts": 5,
             "timeout_ms": 5, "backoff_ms": 0, "retention_ms": 7000, "delay_ms": 9, "not_before_ms": 10}
ATTEMPTED = {**SUBMITTED, "generation": 2, "attempts": 2, "worker_name": "w", "error": "no relay", "lost_on": WORKER}
RECORDS = {
    "new": {"state": "waiting"},
    "dependent": {"state": "waiting", **SUBMITTED},
    "paused": {"state": "waiting", "pause_ms": 5, **ATTEMPTED},
    "running": {"state": "running", "worker": WORKER, **ATTEMPTED},
    "failed": {"state": "failed", "ended_ms": 11, **ATTEMPTED},
}


@pytest.mark.parametrize("case", RECORDS)
def test_cancel_and_retry_leave_the_records_of_the_command(page, site, case):
    def stored(queue):
        """The two changes happen at different times, so only the presence of `ended_ms` is compared."""
        keys = {kv.key[len(queue):]: json.loads(kv.value or "{}") for kv in site.root.prefix(queue.encode()).kvs}
        return {key: record | {"ended_ms": "ended_ms" in record} for key, record in keys.items()}

    by_page, by_command = f"/page/{case}", f"/command/{case}"
    for queue in (by_page, by_command):
        put_record(site, f"{queue}/state/tasks/first", state="done")
        put_record(site, f"{queue}/state/tasks/a", **RECORDS[case])
        if case == "running":
            put_record(site, f"{queue}/state/assigned/{WORKER}/a", **RECORDS[case])
    site.open(page, f"tasks?name={by_page}&task=a")
    if case != "failed":
        page.click("Cancel a").click("Cancel the task").sees("State cancelled")
        site.queue(by_command)("cancel", "a")
        assert stored(by_page) == stored(by_command)
    page.click("Retry a").sees("State waiting")
    site.queue(by_command)("retry", "a")
    assert stored(by_page) == stored(by_command)


def next_runs(page, site, queue, schedules):
    """Stores pairs of `when` and `last_ms` in a queue without workers, and returns their next runs on the page."""
    for place, (when, last_ms) in enumerate(schedules):
        put_record(site, f"{queue}/state/schedules/{place:02}", format=2, when=when, last_ms=last_ms)
    site.open(page, f"tasks?name={queue}").sees("Next run")
    return [cell.text[:16] for cell in page.all("td:nth-child(3)")]


def test_next_run_is_the_tick_of_a_worker(page, site):
    def text_of(ms):
        return f"{datetime.fromtimestamp(ms / 1000, UTC):%Y-%m-%d %H:%M}"

    def last_ticks():
        return [json.loads(kv.value)["last_ms"] for kv in site.root.prefix(b"/ticks/state/schedules/").kvs]

    texts = ["@every 1h30m", "@every 420000ms", "@weekly", "5/20 1-9/4,23 * * *", "0 3 29 2 *", "0 0 13 * mon",
             "0 0 */5 * 7", "TZ=Asia/Kathmandu 7 4 * March FRI-sun", "CRON_TZ=Europe/Berlin 30 2 25-31 3 */7"]
    begun = text_of(datetime.now(UTC).timestamp() * 1000)
    next_runs(page, site, "/ticks", [(when, 0) for when in texts])
    site.queue("/ticks").work("true")
    eventually(lambda: all(last_ticks()))
    # The worker has made the latest tick of each schedule. The page must find that tick, and no later tick until now.
    ticks = list(zip(texts, last_ticks(), strict=True))
    assert next_runs(page, site, "/before", [(when, ms - 1) for when, ms in ticks]) == [text_of(ms) for _, ms in ticks]
    assert all(begun < run < "3000" for run in next_runs(page, site, "/after", ticks))


def test_next_run_follows_changes_of_the_clocks(page, site):
    cases = [  # when, the last tick, the next run
        ("TZ=Europe/Berlin 30 2 * * *", "2024-03-30 01:30", "2024-03-31 01:00"),
        ("TZ=Europe/Berlin 30 2 * * *", "2024-10-27 00:30", "2024-10-28 01:30"),
        ("TZ=Europe/Berlin 30 * * * *", "2024-10-27 00:30", "2024-10-27 01:30"),
        ("TZ=No/Where @daily", "2024-01-01 00:00", "unknown"),
        (MARKUP, "2024-01-01 00:00", "unknown"),
    ]
    schedules = [(when, int(datetime.fromisoformat(last + "Z").timestamp()) * 1000) for when, last, _ in cases]
    assert next_runs(page, site, "/clocks", schedules) == [run for _, _, run in cases]
    page.sees("01:00:00 due")


def test_random_schedules_neither_break_nor_hang_the_page(page, site):
    rng = random.Random(1)
    items = ["*"] * 8 + ["1", "2", "30", "*/0", "-1", "5-1", "1/", "1-3/2", "sun", "9" * 30, "1,,2", "", "1," * 600]
    starts = ["", "TZ=Pacific/Apia ", "TZ=Africa/Monrovia ", "TZ= ", "@every 0.", "@every " + "9" * 30 + "h"]
    schedules = [(rng.choice(starts) + " ".join(rng.choices(items, k=5)), rng.choice([0, -10**18, 10**18, 13 * 10**11]))
                 for _ in range(99)]
    runs = next_runs(page, site, "/random", schedules)
    assert len(runs) == 99 and 0 < runs.count("unknown") < 99


def test_json_is_formatted_without_a_change_of_its_tokens_or_stored_bytes(page, site):
    raw = r'{"b":18446744073709551615,"1":[1.10,{}],"b":"\u0041\",{\\"}'
    lines = ["{", '  "b": 18446744073709551615,', '  "1": [', "    1.10,", "    {}", "  ],",
             r'  "b": "\u0041\",{\\"', "}"]
    site.root.put(b"/json", raw.encode())
    assert site.open(page, "key?key=/json").find("pre").text.splitlines() == lines
    page.click("Raw").sees(raw).click("Formatted").click("Edit").click("Save").sees("Version 2")
    assert site.root.value(b"/json") == raw.encode()
    site.root.put(b"/json", raw.replace("1.10", "2").encode())
    site.open(page, "key?key=/json").sees("+ 2,", within="ins")
    site.open(page, f"configurations?name={FOLDER}/settings").sees('{ "merchant": 9007199254740993,')
    for unformatted in ('{"a":1,', "[" * 2000 + "]" * 2000):
        site.root.put(b"/json", unformatted.encode())
        assert site.open(page, "key?key=/json").find("pre").text == unformatted


@pytest.mark.parametrize(("address", "text"), [
    ("keys?search=", f"{FOLDER}/{TASK}"),
    ("keys?values=1&search=", "callback"),
    ("services?filter=", SERVICE),
    (f"services?name={SERVICE}&filter=", POD),
    ("tasks?filter=", FOLDER),
    ("locks?filter=", FOLDER),
    ("nodes?filter=", HOST),
    ("intentions?filter=", SERVICE),
    ("sessions?filter=", SERVICE),
    ("sessions?filter=", "7abcdef012345678"),
    *((f"access?kind={kind}&filter=", SERVICE) for kind in ("users", "roles", "tokens", "policies")),
])
def test_filter_ignores_case(page, site, address, text):
    site.open(page, address + text.swapcase()).sees(text, within="tbody, h2")


def asks_before_unload(page):
    """The driver accepts the browser's own question by itself, so the test sends the event."""
    return page.driver.execute_script("return !dispatchEvent(new Event('beforeunload', {cancelable: true}))")


def test_unsaved_edit_is_lost_only_after_a_question(page, site):
    site.root.put(b"/edit/a", b"old")
    site.open(page, "keys?prefix=/edit/").click("a").click("Edit").click("Cancel").click("Edit")
    assert not asks_before_unload(page)
    page.type("textarea", "unsaved")
    assert asks_before_unload(page)
    for name in ("Nodes", "edit/", "Cancel", "Log out"):
        page.click(name).question().dismiss()
    page.driver.execute_script("history.back()")
    page.question().dismiss()
    site.root.delete(b"/edit/a")
    page.sees("Somebody has deleted this key")
    assert page.find("textarea").get_property("value") == "unsaved"
    assert page.driver.current_url.endswith("key?key=/edit/a")
    page.driver.execute_script("history.back()")
    page.question().accept()
    page.sees("Keys", within="h1")
    assert not asks_before_unload(page)


def test_new_key_asks_until_it_is_created(page, site):
    site.open(page, "keys?prefix=/new/").click("New key…").type("textarea", "unsaved")
    page.click("Find").question().dismiss()
    page.click("Cancel").question().accept()
    page.click("New key…").type("input[name=key]", "/new/a").click("Create").sees("The value is empty.")
    page.click("Edit").type("textarea", "saved").click("Save").sees("Version 2").click("Nodes").sees(HOST)


@pytest.mark.parametrize("name", console_site.PAGES)
def test_nothing_is_cut_off_at_1280_pixels(page, site, name):
    address, text = console_site.PAGES[name]
    site.open(page, address).sees(text).sees_no("Loading…")
    assert page.driver.execute_script("return innerWidth") == 1280
    assert page.driver.execute_script(CLIPPED) == []


def test_layout_check_covers_the_menu_and_finds_a_wide_table(page, site):
    site.open(page, "keys?search=merchant").sees(TASK)
    menu = {link.get_attribute("href").partition("#/")[2] for link in page.all("header nav a")}
    assert menu <= {address.partition("?")[0] for address, _ in console_site.PAGES.values()}
    page.driver.execute_script("document.querySelector('table').style.whiteSpace = 'nowrap'")
    assert page.driver.execute_script(CLIPPED) != []


def test_lists_show_states(page, site):
    site.open(page, "services").sees(f"{SERVICE} 1 1 critical")
    site.open(page, "nodes").sees(f"warning {HOST}")
    site.open(page, "sessions").sees("live 7abcdef012345678")
    lease = f"{site.root.call('LeaseGrant', TTL=9).ID:x}"
    # The page is loaded again each time, because a busy member is polled too rarely for the last third of the TTL.
    page.until(lambda: "expiring" in site.open(page, f"sessions?filter={lease}").sees(lease).text(), "the state")


def test_placement_names_partitions_with_skipped_holders(page, site):
    states = [{"name": "primary", "bound": 1}, {"name": "offline"}]
    put_record(site, "/db/view/definition", format=3, strict=True, partitions=2, states=states)
    put_record(site, "/db/control/holders/0", epoch=1, versions={"skipped": [{"id": "a"}]})
    put_record(site, "/db/control/holders/1", epoch=1, versions={"skipped": [{"id": "a", "newer": [7]}]})
    site.open(page, "placements?name=/db").sees("A timeout has skipped holders of 1 partition (0)")
    page.sees("a holder has newer data than the primary: 1 partition (1)", "witan placement versions /db")
