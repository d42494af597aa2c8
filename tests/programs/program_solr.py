"""The job of SolrCloud: two nodes replicate collections."""

import io
import json
import zipfile

from connected_program import Program, fetch
from foreign import maven
from programs_of_zookeeper import HERE, JAVA

PORTS = (8983, 8984)
NODE = """<solr><solrcloud>
  <str name="host">127.0.0.1</str><int name="hostPort">{port}</int><str name="hostContext">solr</str>
</solrcloud></solr>"""
CONFIG_SET = {
    "solrconfig.xml": """<config>
      <luceneMatchVersion>9.12</luceneMatchVersion><schemaFactory class="ClassicIndexSchemaFactory"/>
      <updateHandler><updateLog/></updateHandler><requestHandler name="/select" class="solr.SearchHandler"/>
    </config>""",
    "schema.xml": """<schema name="ids" version="1.7">
      <fieldType name="string" class="solr.StrField"/><fieldType name="long" class="solr.LongPointField"/>
      <field name="id" type="string"/><field name="_version_" type="long"/><uniqueKey>id</uniqueKey>
    </schema>""",
}


def zipped(files):
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        for name, text in files.items():
            archive.writestr(name, text)
    return buffer.getvalue()


class Solr(Program):
    title = "Solr"
    session_s = 30

    def install(self):
        self.classes = maven.compiled(HERE / "solr", self.folder / "classes")
        for port in PORTS:
            (self.folder / f"home{port}").mkdir()
            (self.folder / f"home{port}/solr.xml").write_text(NODE.format(port=port))

    def ask(self, path, body=None, kind="application/json", port=PORTS[0]):
        return json.loads(fetch(f"http://127.0.0.1:{port}/solr/{path}", body, {"Content-Type": kind}))

    def start(self):
        for port in PORTS:
            name = f"node{port}"
            self.spawn(name, f"{JAVA} -Dlog4j2.level=warn -cp '{self.classes}' Node {self.folder}/home{port} {port}",
                       self.settings[0])
            self.until(lambda name=name: "node started" in self.log(name))
        self.ask("admin/configs?action=UPLOAD&name=ids&overwrite=true", zipped(CONFIG_SET), "application/octet-stream")

    def has_two_replicas(self, name):
        """A creation that fails leaves no collection, and a creation whose answer is late still completes."""
        collections = self.ask("admin/collections?action=CLUSTERSTATUS")["cluster"]["collections"]
        if name not in collections:
            self.ask(f"admin/collections?action=CREATE&name={name}&collection.configName=ids&numShards=1"
                     "&replicationFactor=2")
            return False
        replicas = collections[name]["shards"]["shard1"]["replicas"].values()
        return [replica["state"] for replica in replicas] == ["active", "active"]

    def work(self, number):
        """Solr also answers queries without ZooKeeper, so each round creates a collection."""
        name = f"round{number}"
        self.until(lambda: self.has_two_replicas(name))
        self.until(lambda: self.ask(f"{name}/update?commit=true", json.dumps([{"id": name}]).encode()))
        query = f"{name}/select?q=id:{name}&distrib=false"
        self.until(lambda: [self.ask(query, port=port)["response"]["numFound"] for port in PORTS] == [1, 1])

    def held(self):
        """The names of these ephemeral znodes contain the ids of the sessions."""
        candidates = self.operator.retry("witan get /solr/overseer_elect/election/ --prefix --keys").split()
        assert len(candidates) == len(PORTS)
        return candidates
