"""The index of the manual leads to every page. tests/delivery/test_manual_site.py tries the site itself."""

import manual_site
import project


def test_index_has_every_page_once():
    listed = [page for _, page in manual_site.navigation() if page]
    pages = [name for name in project.sources(".md") if name.startswith("docs/") or "/" not in name]
    assert sorted(listed) == pages, "add the page to docs/README.md"
