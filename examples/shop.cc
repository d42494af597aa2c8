// A shop that runs as several copies; `./dev demo` starts three of them. Usage: shop ENDPOINTS ID ORDERS
//
// The leader takes orders and submits a task for each. Any copy fills an order: it finds a healthy copy in the
// registry, asks that copy for the configured price, and writes one receipt.
#include <witan/config.h>
#include <witan/messenger.h>
#include <witan/tasks.h>
#include <witan/witan.h>

#include <charconv>
#include <chrono>
#include <iostream>
#include <string>
#include <thread>

#include "stop_on_signals.h"

using namespace std::chrono_literals;

namespace {

witan::Result<int> parse_number(std::string_view text) {
  int number = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
  if (error == std::errc() && (end == text.end() || *end == '\n') && number > 0) return number;
  return witan::Error{witan::Code::Invalid, "expected a positive number"};
}

// A new leader continues after the last order that was recorded. A repeated submit() changes nothing.
void take_orders(const witan::Client& client, const witan::TaskQueue& orders, witan::Leadership& lead, int count) {
  while (!lead.stop_token().stop_requested()) {
    std::this_thread::sleep_for(100ms);
    const auto last = client.get("/shop/last-order");
    if (!last && last.error().code != witan::Code::NotFound) continue;
    const int number = last ? parse_number(last->value).value_or(0) + 1 : 1;
    if (number > count) continue;
    if (!orders.submit({.id = "order-" + std::to_string(number), .max_attempts = 20, .backoff = 100ms})) continue;
    (void)lead.transaction().put("/shop/last-order", std::to_string(number)).commit();
  }
}

witan::Result<std::string> fill_order(witan::Task& order, const witan::Service& shops, const witan::Messenger& node) {
  const auto shop = shops.pick();
  if (!shop) return shop.error();
  const auto price = node.call(shop->id, "price", "", {1s, order.stop_token()});
  if (!price) {
    shops.report_failure(*shop);
    return price.error();
  }
  // The receipt and the end of the task are one transaction, so an order that runs twice still has one receipt.
  const auto filled = order.completion().put("/shop/receipts/" + order.id(), price->body).commit();
  if (!filled) return filled.error();
  return price->body;
}

int complain(const witan::Error& error) {
  std::cerr << error.message << '\n';
  return 1;
}

}  // namespace

int main(int count, char** words) {
  const int order_count = count == 4 ? parse_number(words[3]).value_or(0) : 0;
  if (order_count == 0) return complain({witan::Code::Invalid, "usage: shop ENDPOINTS ID ORDERS"});
  const std::string id = words[2];
  const std::stop_token stop = stop_on_signals();
  const witan::Client client(words[1]);
  const witan::Session session(client, 5s);  // carries the membership, the instance, the leadership and the tasks

  const witan::Config<int> price(session, "/shop/price", parse_number, {.program = id});
  if (const auto ready = price.wait_ready(stop); !ready) return complain(ready.error());

  const witan::Messenger node(session, "/shop/group", {.id = id});
  node.handle("price", [price](const witan::Request&) { return std::to_string(*price.current()); });
  const auto self = node.start(stop);
  if (!self) return complain(self.error());

  const auto port = static_cast<uint16_t>(std::stoi(self->address.substr(self->address.rfind(':') + 1)));
  const witan::Registration instance(session, "shop", {.address = "127.0.0.1", .port = port, .id = id});
  const witan::Service shops(witan::Registry(client), "shop");

  const witan::TaskQueue orders(session, "/shop/orders");
  std::stop_source ending;
  std::jthread candidate([&] {
    const auto lead = [&](witan::Leadership& leadership) { take_orders(client, orders, leadership, order_count); };
    const auto ended = witan::Election(session, "/shop/leader").run(id, ending.get_token(), lead);
    if (!ended) complain(ended.error());
  });
  const auto worked =
      orders.work(stop, [&](witan::Task& order) { return fill_order(order, shops, node); }, {.name = id});
  ending.request_stop();
  return worked ? 0 : complain(worked.error());
}
