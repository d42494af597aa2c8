"""The site of ./dev docs works from its files alone."""

import html.parser
import importlib
import urllib.parse

import pytest

import harness

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("manual")
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(harness.REPOSITORY / "tools")
        importlib.import_module("manual_site").build(folder)
    return folder


class References(html.parser.HTMLParser):
    def __init__(self, file):
        super().__init__()
        self.ids, self.links, self.loaded = set(), [], []
        self.feed(file.read_text())

    def handle_starttag(self, tag, attrs):
        found = dict(attrs)
        self.ids.add(found.get("id"))
        if target := found.get("href") or found.get("src"):
            (self.links if tag == "a" else self.loaded).append(urllib.parse.urlsplit(target))


def test_links_lead_to_files_and_headings_of_the_site_and_nothing_loads_from_elsewhere(site):
    pages = {file: References(file) for file in site.rglob("*.html") if file.name != "404.html"}
    assert len(pages) > 100
    broken = []
    for file, page in pages.items():
        for url in page.loaded + [link for link in page.links if not link.scheme]:
            target = (file.parent / url.path).resolve() if url.path else file
            if url.netloc or not target.is_file() or (url.fragment and url.fragment not in pages[target].ids):
                broken.append(f"{file.relative_to(site)}: {url.geturl()}")
    assert broken == []


def test_reader_navigates_and_searches_without_a_server(site, tmp_path):
    with pytest.importorskip("clients.browser").started(tmp_path) as browser:
        browser.driver.get((site / "index.html").as_uri())
        browser.sees("one server for the unmodified clients", within="main")
        browser.find("nav.sidebar a[href$='production.html']").click()
        browser.sees("Set up a cluster for production", "--founders n1,n2,n3", within="main")
        browser.find("button[id$='search-toggle']").click()
        browser.until(lambda: browser.find("input[type=search]").is_displayed(), "the search")
        browser.find("input[type=search]").send_keys("preferred leader")
        browser.find("[id$='searchresults'] a[href*='the-preferred-leader']").click()
        browser.sees("--leader-priority", "Lose the majority", within="main")
        assert [line for line in browser.driver.get_log("browser") if line["level"] == "SEVERE"] == []
