#include <string>

#include "client/library/access.h"
#include "client/library/context_options.h"
#include "client/library/engine.h"
#include "witan/context.h"

namespace witan {

Result<Client> connect_with_context(const std::string& context) {
  const os::Contexts contexts = os::Contexts::of_process();
  std::string reference = context;
  if (reference.empty()) reference = TRY(contexts.selected());
  if (reference.empty())
    return fail(Code::NotFound, "no context is selected: set WITAN_CONTEXT, or run `witan context use`");
  const os::Context found = TRY(contexts.read(reference));
  const ClientOptions options = TRY(library::options_of(found));
  Client client(found.text.get("endpoints"), options);
  library::Access::engine(client)->post([found](client::Api& api) { library::follow_context(api, found); });
  return client;
}

}  // namespace witan
