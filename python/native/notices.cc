// Notices: brings the rare events of all objects of a client to one channel, so that one thread of Python serves them.
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <utility>
#include "python/native/binding.h"
#include "witan/session.h"
#include "witan/troubles.h"

namespace witan::python {

namespace {

class Notices {
 public:
  // Gets the number that Python has given to an object, or a trouble of the client.
  using Post = Callable<void(int64_t number, const std::optional<Error>& trouble)>;
  using StopWatch = std::unique_ptr<std::stop_callback<std::function<void()>>>;

  Notices(const Client& client, const Post& post)
      : post_(post), troubles_(watch_troubles(client, [post](const Error& error) {
          if (error.kind != Error::Kind::Handler) post(0, error);  // Python logs the exception itself
        })) {}

  StopWatch of_stop(const std::stop_token& token, int64_t number) const {
    return std::make_unique<StopWatch::element_type>(token, notice(number));
  }
  Watch of_losses(const Session& session, int64_t number) const { return session.watch_losses(notice(number)); }
  void of_end(const Channel& channel, int64_t number) const { channel.mailbox->when_ended(notice(number)); }

 private:
  Callable<void()> notice(int64_t number) const {
    return [post = post_, number] { post(number, std::nullopt); };
  }

  Post post_;
  Watch troubles_;
};

}  // namespace

void bind_notices(nb::module_& module) {
  Binding<Notices>(module, "Notices")
      .made_from<Client, Notices::Post>()
      .now("of_stop", &Notices::of_stop)
      .now("of_losses", &Notices::of_losses)
      .now("of_end", &Notices::of_end);
  const Binding<Notices::StopWatch> stop_watch(module, "StopWatch");
  const Binding<Watch> watch(module, "Watch");
}

}  // namespace witan::python
