"""The jobs of the programs that use ZooKeeper's API."""

import json
import pathlib
import re

from connected_program import PATIENCE_S, Program
from foreign import maven
from foreign.curator_programs import QUICK_START

HERE = pathlib.Path(__file__).parent
JAVA = f"java {' '.join(QUICK_START)} -Xmx400m -Dorg.slf4j.simpleLogger.showDateTime=true"


class Kafka(Program):
    title = "Kafka"
    session_s = 18

    def install(self):
        self.classes = maven.compiled(HERE / "kafka", self.folder / "classes")
        self.brokers = {1: "127.0.0.1:9091", 2: "127.0.0.1:9092"}
        for broker, address in self.brokers.items():
            own = f"broker.id={broker}\nlisteners=PLAINTEXT://{address}\nlog.dirs=data{broker}\n"
            (self.folder / f"{broker}.properties").write_text(own + self.settings[0])

    def start(self):
        for broker in self.brokers:
            name = f"broker{broker}"
            self.spawn(name, f"{JAVA} $KAFKA_OPTS -cp '{self.classes}' kafka.Kafka {broker}.properties",
                       self.settings[1])
            self.until(lambda name=name: "] started" in self.log(name))

    def work(self, number):
        addresses = ",".join(self.brokers.values())
        self.machine.run(f"exec {JAVA} -Dorg.slf4j.simpleLogger.defaultLogLevel=error -cp '{self.classes}' "
                         f"Topics {addresses} {number} > topics.log 2>&1", timeout_s=PATIENCE_S)
        self.rounds = number + 1

    def held(self):
        """These ephemeral znodes contain the time of their creation."""
        return [self.operator.run(f"witan get /kafka/brokers/ids/{broker}") for broker in self.brokers]

    def controller(self):
        return json.loads(self.operator.retry("witan get /kafka/controller"))["brokerid"]

    def finish(self):
        old = self.controller()
        self.kill(f"broker{old}")
        del self.brokers[old]
        self.until(lambda: self.controller() in self.brokers)
        self.work(self.rounds)


class Curator(Program):
    title = "Curator"
    session_s = 60

    def install(self):
        self.classes = maven.compiled(HERE / "curator", self.folder / "classes")
        self.operator.run("witan put /shop/stock before-the-start")

    def start(self):
        for name in ("shop1", "shop2"):
            self.spawn(name, f"{JAVA} -cp '{self.classes}' Shop {self.settings[1]} {name}", self.settings[0])
            self.until(lambda name=name: "cached /shop/stock before-the-start" in self.log(name))
            self.until(lambda name=name: "EnsembleTracker - New config event received" in self.log(name))

    def work(self, number):
        """Both caches must see the order, and the receipt that the only holder of the lock has written."""
        self.operator.retry(f"witan put /shop/order {number}")
        for name in self.processes:
            self.until(lambda name=name: f"cached /shop/order {number}\n" in self.log(name))
            self.until(lambda name=name: f"cached /shop/receipt {number} {self.holder()}\n" in self.log(name))
        self.until(lambda: len(self.held()) == len(self.processes))
        self.rounds = number + 1

    def holder(self):
        names = [name for name in self.processes
                 if re.findall(r"(?m)^lock (\w+)$", self.log(name))[-1:] == ["acquired"]]
        return names[0] if len(names) == 1 else None

    def held(self):
        return self.operator.retry("witan get /shop/lock/ --prefix --keys").split()

    def finish(self):
        self.kill(self.holder())
        self.work(self.rounds)
