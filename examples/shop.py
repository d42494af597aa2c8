#!/usr/bin/env python3
"""shop.cc in Python; `./dev demo --python` starts three copies. Usage: shop.py ENDPOINTS ID ORDERS

The leader takes orders and submits a task for each. Any copy fills an order: it finds a healthy copy in the registry,
asks that copy for the configured price, and writes one receipt.
"""

import contextlib
import signal
import sys

import witan


def parse_price(text: bytes) -> int:
    if not text.strip().isdigit() or int(text) == 0:
        raise ValueError("expected a positive number")
    return int(text)


def take_order(client: witan.Client, orders: witan.TaskQueue, lead: witan.Leadership, count: int) -> None:
    """A new leader continues after the last order that was recorded. A repeated submit() changes nothing."""
    last = client.get("/shop/last-order")
    number = int(last.value) + 1 if last else 1
    if number <= count:
        orders.submit(id=f"order-{number}", max_attempts=20, backoff=0.1)
        lead.transaction().put("/shop/last-order", str(number)).commit()


def run_shop(client: witan.Client, session: witan.Session, name: str, count: int) -> None:
    price = session.config("/shop/price", parse_price, program=name, timeout=None)
    node = session.messenger("/shop/group", id=name)
    orders, shops = session.queue("/shop/orders"), client.service("shop")

    @node.handler("price")
    def tell_price(request: witan.Request) -> str:
        return str(price.value)

    @orders.worker(name=name)
    def fill_orders(order: witan.Task) -> None:
        shop = shops.pick()
        try:
            reply = node.call("price", to=shop.id, timeout=1)
        except witan.Error:
            shops.report_failure(shop)
            raise
        # The receipt and the end of the task are one transaction, so an order that runs twice still has one receipt.
        order.completion().put(f"/shop/receipts/{order.id}", reply.body).commit()

    port = int(node.start().address.rpartition(":")[2])
    with session.register("shop", witan.Instance("127.0.0.1", port, id=name)), fill_orders:
        while True:
            with contextlib.suppress(witan.LostError), session.election("/shop/leader").campaign(name) as lead:
                while not lead.stop.wait(0.1):
                    with contextlib.suppress(witan.Error):  # the next round tries again
                        take_order(client, orders, lead, count)


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with contextlib.suppress(KeyboardInterrupt), witan.Client(sys.argv[1]) as cluster:
        run_shop(cluster, cluster.session(ttl=5), sys.argv[2], int(sys.argv[3]))
