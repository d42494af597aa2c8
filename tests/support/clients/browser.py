"""Headless Chromium, which reaches only the loopback addresses."""

import contextlib
import time

from selenium import webdriver
from selenium.common.exceptions import StaleElementReferenceException
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By
from selenium.webdriver.support.expected_conditions import alert_is_present

import harness

PATIENCE_S = 45
FLAGS = (
    "--headless --no-sandbox --disable-gpu --disable-quic --no-first-run --disable-background-networking"
    " --disable-component-update --disable-sync --disable-dev-shm-usage --no-proxy-server --window-size=1280,860"
).split()


class Browser:
    def __init__(self, driver):
        self.driver = driver

    def open(self, address, page="", scheme="http"):
        """Loads the console again, so that nothing of an earlier page remains."""
        self.driver.get("about:blank")
        self.driver.get(f"{scheme}://{address}/ui/#/{page}")
        return self

    def until(self, condition, what):
        deadline = time.monotonic() + PATIENCE_S
        while True:
            with contextlib.suppress(StaleElementReferenceException):
                if result := condition():
                    return result
            assert time.monotonic() < deadline, f"the page does not show {what}:\n{self.text()}"
            time.sleep(0.05)

    def text(self, selector="body"):
        """The visible text of all matching elements, with single spaces."""
        script = "return [...document.querySelectorAll(arguments[0])].map(element => element.innerText).join(' ')"
        return " ".join(self.driver.execute_script(script, selector).split())

    def sees(self, *texts, within="body"):
        self.until(lambda: all(text in self.text(within) for text in texts), texts)
        return self

    def sees_no(self, text, within="body"):
        self.until(lambda: text not in self.text(within), f"the end of {text!r}")
        return self

    def all(self, selector):
        return self.driver.find_elements(By.CSS_SELECTOR, selector)

    def find(self, selector):
        return self.until(lambda: self.all(selector), selector)[0]

    def rows(self):
        script = "return [...document.querySelectorAll('tbody tr')].map(row => row.innerText)"
        return [" ".join(row.split()) for row in self.driver.execute_script(script)]

    def click(self, name):
        """Clicks the button or link with this text or label; that of a dialog if one is open."""
        script = """
            const scope = document.querySelector('dialog[open]') ?? document.querySelector('main');
            const all = [scope, document.querySelector('header')]
                .flatMap(one => [...one.querySelectorAll('button, a')]);
            return all.find(one => !one.disabled && (one.ariaLabel ?? one.textContent) === arguments[0]);"""

        def clicked():
            element = self.driver.execute_script(script, name)
            return element and (element.click() or True)

        self.until(clicked, f"the button or link {name!r}")
        return self

    def type(self, selector, *keys):
        field = self.find(selector)
        field.clear()
        field.send_keys(*keys)
        return self

    def question(self):
        """Waits for the browser's own dialog, which has accept() and dismiss()."""
        return self.until(lambda: alert_is_present()(self.driver), "a question")

    def complaints(self):
        """The errors of scripts and of the content security policy since the last call."""
        return [entry["message"] for entry in self.driver.get_log("browser") if entry["source"] != "network"]


@contextlib.contextmanager
def started(profile):
    options = webdriver.ChromeOptions()
    options.binary_location = "/usr/bin/chromium"
    options.accept_insecure_certs = True
    options.set_capability("goog:loggingPrefs", {"browser": "SEVERE"})
    only_loopback = "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"
    for flag in (*FLAGS, only_loopback, f"--user-data-dir={profile}"):
        options.add_argument(flag)
    options.ignore_local_proxy_environment_variables()
    port = harness.Port()  # Selenium does not reserve the port that it chooses, so another test could take that port
    driver = webdriver.Chrome(service=Service("/usr/bin/chromedriver", port=port.number), options=options)
    try:
        yield Browser(driver)
    finally:
        driver.quit()
        port.release()
