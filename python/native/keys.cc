// Clients, sessions, transactions and caches.
#include <optional>
#include <string>
#include <utility>
#include "python/native/binding.h"
#include "witan/cache.h"
#include "witan/context.h"
#include "witan/exit.h"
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

Watch watch_keys(const Client& client, const WatchQuery& query, Callback<Changes> on_changes) {
  return client.watch(query, std::move(on_changes));
}

// Selects the form with a callback among the overloads of a free function.
template <class... P>
auto with_callback(void (*function)(const Client&, P...)) {
  return function;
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
      .later("page", &Client::list_page)
      .later("swap", &Client::swap)
      .later("pop", &Client::pop)
      .later("await_releases", with_callback(await_releases))
      .later("watch", watch_keys)
      .now("keep_trying", keep_trying)
      .now("may_pass", may_pass)
      .now("transaction", &Client::transaction);
  Binding<Session>(module, "Session")
      .made_from<Client, std::chrono::nanoseconds>()
      .now("close", &Session::close)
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
      .later("on_revision", &Cache::on_revision);
}

}  // namespace witan::python
