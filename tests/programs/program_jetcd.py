"""The job of jetcd, the Java client of etcd: a worker with a lock and a watch."""

from connected_program import Program
from foreign import maven
from programs_of_zookeeper import HERE, JAVA

PAGE = """
import static java.nio.charset.StandardCharsets.UTF_8;
import io.etcd.jetcd.*;
import java.io.File;
import java.time.Duration;
class Page {{ static Client connect() throws Exception {{ {lines} return client; }} }}
"""


class Jetcd(Program):
    title = "jetcd"
    session_s = 30

    def install(self):
        page = self.folder / "Page.java"
        page.write_text(PAGE.format(lines=self.settings[0]))
        self.classes = maven.compiled(HERE / "jetcd", self.folder / "classes", page)

    def start(self):
        self.spawn("worker", f"{JAVA} -cp '{self.classes}' Worker")
        self.until(lambda: "lock acquired" in self.log("worker"))

    def work(self, number):
        self.operator.retry(f"witan put /worker/order {number}")
        self.until(lambda: f"answered {number}\n" in self.log("worker"))
        assert self.operator.retry("witan get /worker/receipt") == str(number)

    def held(self):
        """The name of the lock's key contains the id of the lease."""
        keys = self.operator.retry("witan get /worker/lock/ --prefix --keys").split()
        assert len(keys) == 1
        return keys
