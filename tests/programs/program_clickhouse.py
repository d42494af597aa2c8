"""The jobs of ClickHouse. chDB is a current version that cannot replicate, and Debian's server is an old one that can.

ClickHouse never resumes a session, but opens a new one. So these programs hold nothing.
"""

import subprocess

import connect_page
import debian_root
import virtual_environments
from connected_program import Program, fetch
from foreign import conda_forge
from programs_of_zookeeper import HERE

PORTS = (8123, 8124)
SERVER = """<yandex>
  <logger><console>1</console><level>information</level></logger>
  <listen_host>127.0.0.1</listen_host><http_port>{port}</http_port><tcp_port>2{port}</tcp_port>
  <interserver_http_host>127.0.0.1</interserver_http_host><interserver_http_port>1{port}</interserver_http_port>
  <path>data{port}/</path><mark_cache_size>10000000</mark_cache_size><timezone>UTC</timezone>
  <profiles><default/></profiles><quotas><default/></quotas>
  <users><default>
    <password/><networks><ip>127.0.0.1</ip></networks><profile>default</profile><quota>default</quota>
  </default></users>
  {settings}
</yandex>"""


class ClickHousePair(Program):
    """Two instances, which share the table `rounds`."""

    def query(self, port, text):
        return self.until(lambda: [fetch(f"http://127.0.0.1:{port}/", text.encode())])[0]

    def work(self, number):
        """A repeated insert adds no row: KeeperMap replaces the row, and a replicated table drops the duplicate."""
        for port in PORTS:
            self.query(port, f"INSERT INTO rounds VALUES ('{number}-{port}', {number})")
        rows = [f"{number}-{port}" for port in PORTS]
        select = f"SELECT name FROM rounds WHERE number = {number} ORDER BY name"
        self.until(lambda: all(self.query(port, select).split() == rows for port in PORTS))


class Chdb(ClickHousePair):
    title = "ClickHouse"

    def install(self):
        self.programs = virtual_environments.with_packages(conda_forge.BUILD / "chdb", HERE / "chdb/requirements.txt")
        (self.folder / "config.xml").write_text(f"<clickhouse>{self.settings[0]}</clickhouse>")

    def start(self):
        for port in PORTS:
            self.spawn(f"chdb{port}", f"{self.programs}/python {HERE}/chdb/serve_queries.py config.xml {port}")
            self.query(port, "CREATE TABLE IF NOT EXISTS rounds (name String, number UInt32) "
                             "ENGINE = KeeperMap('/rounds') PRIMARY KEY name")


class DebianClickHouse(ClickHousePair):
    """The package is only unpacked, because its installation starts a service."""

    title = "ClickHouse 18"
    ROOT = conda_forge.BUILD / "clickhouse"

    def install(self):
        architecture = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
        debian_root.unpack(self.ROOT, ["clickhouse-server"], architecture)
        for port in PORTS:
            (self.folder / f"{port}.xml").write_text(SERVER.format(port=port, settings=self.settings[0]))
        (tunnel,) = (block for block in connect_page.blocks(connect_page.RULES) if block.startswith("listen"))
        (self.folder / "haproxy.cfg").write_text(self._filled(tunnel).replace("NAME", self.users[0]) + "\n")

    def server(self):
        """Uses the loader of the unpacked packages, because their glibc may differ from that of this machine."""
        folders = [folder for pattern in ("lib/*-gnu", "usr/lib/*-gnu") for folder in self.ROOT.glob(pattern)]
        loader = next(file for folder in folders for file in folder.glob("ld-linux*"))
        return f"{loader} --library-path {':'.join(map(str, folders))} {self.ROOT}/usr/sbin/clickhouse-server"

    def start_tunnel(self):
        self.spawn("tunnel", "haproxy -db -f haproxy.cfg")

    def start(self):
        self.start_tunnel()
        for port in PORTS:
            self.spawn(f"server{port}", f"{self.server()} --config-file={port}.xml")
            self.query(port, "CREATE TABLE IF NOT EXISTS rounds (name String, number UInt32) "
                             f"ENGINE = ReplicatedMergeTree('/clickhouse/tables/rounds', '{port}') ORDER BY name")

    def restart(self):
        """Only the tunnel has the credentials and the addresses."""
        self.kill("tunnel")
        self.start_tunnel()

    def after_outage(self):
        self.restart()
