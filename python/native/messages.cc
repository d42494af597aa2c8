// Calls and broadcasts within a group.
#include <optional>
#include <string>
#include <utility>
#include "python/native/binding.h"
#include "witan/messenger.h"

namespace witan::python {

namespace {

void set_handler(const Messenger& messenger, const std::string& method, Handler handler) {
  messenger.handle(method, std::move(handler));
}

struct Addressee {
  std::optional<std::string> id;
  std::optional<std::string> key;
  bool idempotent = false;
};

void call_member(const Messenger& messenger, const Addressee& addressee, std::string method, std::string body,
                 const Wait& wait, Callback<Reply> done) {
  To to = To::any();
  if (addressee.id) to = *addressee.id;
  if (addressee.key) to = To::key(*addressee.key);
  to.repeats = addressee.idempotent;
  messenger.call(std::move(to), std::move(method), std::move(body), wait, std::move(done));
}

}  // namespace

void bind_messages(nb::module_& module) {
  Binding<Messenger>(module, "Messenger")
      .made_from<Session, std::string, MessengerOptions>()
      .now("handle", set_handler)
      .later("call", call_member)
      .later("start", &Messenger::start)
      .later("leave", &Messenger::leave)
      .later("members", &Messenger::members)
      .later("gather", &Messenger::gather)
      .later("scatter", &Messenger::scatter)
      .later("broadcast", &Messenger::broadcast)
      .later("subscribe", &Messenger::subscribe);
}

}  // namespace witan::python
