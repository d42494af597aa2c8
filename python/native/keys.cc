// Clients, sessions, transactions and caches.
#include <optional>
#include <string>
#include <utility>
#include "python/native/binding.h"
#include "witan/cache.h"
#include "witan/context.h"
#include "witan/session.h"
#include "witan/troubles.h"

namespace witan::python {

namespace {

void put_key(const Client& client, std::string key, std::string value, const std::optional<Session>& session,
             Callback<Revision> done) {
  if (session) return client.put(std::move(key), std::move(value), *session, std::move(done));
  client.put(std::move(key), std::move(value), std::move(done));
}

Transaction& add_put(Transaction& transaction, std::string key, std::string value,
                     const std::optional<Session>& session) {
  if (session) return transaction.put(std::move(key), std::move(value), *session);
  return transaction.put(std::move(key), std::move(value));
}

Watch watch_keys(const Client& client, std::string prefix, Revision start, Callback<Changes> on_changes) {
  return client.watch(std::move(prefix), std::move(on_changes), start);
}

}  // namespace

void bind_keys(nb::module_& module) {
  module.def("connect_with_context", [](const nb::args& given) {
    const auto [context] = read_arguments<std::tuple<std::string>>({}, given, std::index_sequence<0>());
    const Result<Client> client = connect_with_context(context);
    if (!client) raise_error(client.error());
    return make_handle<Client>(*client);
  });
  Binding<Client>(module, "Client")
      .made_from<std::string, ClientOptions>()
      .later("get", &Client::get)
      .later("list", &Client::list)
      .later("erase", &Client::erase)
      .later("put", put_key)
      .later("watch", watch_keys)
      .now("transaction", &Client::transaction)
      .now("watch_troubles", watch_troubles);
  const Binding<Watch> watch(module, "Watch");
  Binding<Session>(module, "Session")
      .made_from<Client, std::chrono::nanoseconds>()
      .now("remaining", &Session::remaining);
  Binding<Transaction>(module, "Transaction")
      .now("if_unchanged", &Transaction::if_unchanged)
      .now("if_value", &Transaction::if_value)
      .now("if_exists", &Transaction::if_exists)
      .now("if_absent", &Transaction::if_absent)
      .now("put", add_put)
      .now("erase", &Transaction::erase)
      .now("erase_all", &Transaction::erase_all)
      .later("commit", &Transaction::commit);
  Binding<Cache>(module, "Cache")
      .made_from<Client, std::string>()
      .now("get", &Cache::get)
      .now("list", &Cache::list)
      .now("revision", &Cache::revision)
      .now("age", &Cache::age)
      .on_thread("wait_for", &Cache::wait_for);
}

}  // namespace witan::python
