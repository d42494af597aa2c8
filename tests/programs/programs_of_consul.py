"""The jobs of the programs that use Consul's API."""

import base64
import json
import sys
import urllib.parse

import yaml

from connected_program import Program, fetch
from foreign import conda_forge, real_consul

TRAEFIK = "3.7.1"
PROMETHEUS = "2.34.0"  # of conda-forge, because Debian's build lacks consul_sd_configs
BACKEND_PORT = 8000


class ServiceFinder(Program):
    """A program that finds services. One web server stands for all services, and serves the folder `pages`."""

    def start_backend(self):
        (self.folder / "pages").mkdir(exist_ok=True)
        self.spawn("backend", f"{sys.executable} -m http.server --directory pages {BACKEND_PORT}")

    def replace_service(self, number, *tags):
        """Registers the service of this round, and deregisters the service of the round before."""
        flags = " ".join(f"-tag '{tag}'" for tag in tags)
        self.operator.retry(f"witan consul services register -name web{number} -address {self.machine.address} "
                            f"-port {BACKEND_PORT} {flags}")
        if number > 0:
            self.operator.retry(f"witan consul services deregister -id web{number - 1}")


class Traefik(ServiceFinder):
    title = "Traefik"

    def install(self):
        self.program = conda_forge.installed("traefik", TRAEFIK) / "bin/traefik"
        offline = {"global": {"checkNewVersion": False, "sendAnonymousUsage": False}}
        (self.folder / "traefik.yml").write_text(yaml.safe_dump(yaml.safe_load(self.settings[0]) | offline))

    def start(self):
        self.start_backend()
        self.spawn("traefik", f"{self.program} --configFile=traefik.yml")

    def work(self, number):
        by_tag, by_key = f"tag{number}", f"key{number}"
        self.replace_service(number, "traefik.enable=true", f"traefik.http.routers.web.rule=Path(`/{by_tag}`)")
        self.operator.retry(f"witan put traefik/http/routers/keys/rule 'Path(`/{by_key}`)' && "
                            f"witan put traefik/http/routers/keys/service web{number}@consulcatalog")
        for page in (by_tag, by_key):
            (self.folder / "pages" / page).write_text(page)
            self.until(lambda page=page: fetch(f"http://127.0.0.1/{page}") == page)


class Prometheus(ServiceFinder):
    title = "Prometheus"

    def install(self):
        self.program = conda_forge.installed("prometheus", PROMETHEUS) / "bin/prometheus"
        often = {"global": {"scrape_interval": "5s"}}  # the default would add a minute to each round
        (self.folder / "prometheus.yml").write_text(yaml.safe_dump(yaml.safe_load(self.settings[0]) | often))

    def start(self):
        self.start_backend()
        (self.folder / "pages/metrics").write_text("backend_answers 1\n")
        self.spawn("prometheus", f"{self.program} --config.file=prometheus.yml --storage.tsdb.path=data")

    def labels(self, query, label):
        answer = json.loads(fetch("http://127.0.0.1:9090/api/v1/query?query=" + urllib.parse.quote(query)))
        return {series["metric"][label] for series in answer["data"]["result"]}

    def work(self, number):
        self.replace_service(number, "metrics")
        self.until(lambda: self.labels("backend_answers", "service") == {f"web{number}"})
        running = {f"{one.address}:2381" for one in self.members if one.process.poll() is None}
        self.until(lambda: self.labels('etcd_server_has_leader{job="witan"} == 1', "instance") == running)


class Consul(Program):
    title = "consul"

    def install(self):
        self.program = real_consul.program()

    def run(self, words, code=0):
        return self.machine.run(f"{self.settings[0]}\n{self.program} {words}", code)

    def start(self):
        self.spawn("watch", f"{self.program} watch -type key -key deploy/version cat", self.settings[0])

    def work(self, number):
        version = f"version-{number}"
        self.run(f"lock deploy/lock {self.program} kv put deploy/version {version}")
        assert self.run("kv get deploy/version").strip() == version
        self.until(lambda: base64.b64encode(version.encode()).decode() in self.log("watch"))
        self.run(f"services register -name web -port 80 -tag {version}")
        assert version in self.run("catalog services -tags")
        self.run("services deregister -id web")
        assert "web" not in self.run("catalog services")
        assert {one.name for one in self.members} <= set(self.run("members").split())
        assert "403" in self.run("kv put other value", 1)
