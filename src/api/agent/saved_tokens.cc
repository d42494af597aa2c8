#include "api/agent/saved_tokens.h"

#include <utility>

#include "api/consul/link/process_tokens.h"

namespace witan::agent {

SavedTokens::SavedTokens(const Directory& directory, const Logger& log)
    : log_(log), file_(directory, "agent-tokens", [this] { return tokens_; }, log) {}

Result<> SavedTokens::load() {
  Result<Records> records = file_.read();
  if (!records) {
    return fail(records.error().code, records.error().message + "; delete the file, and set the tokens again");
  }
  tokens_ = std::move(*records);
  return {};
}

void SavedTokens::apply_to(discovery::AclOptions& options) const {
  for (const auto& [name, token] : tokens_) {
    const api::consul::ProcessToken* const kind = api::consul::find_process_token(name);
    if (kind == nullptr) continue;
    std::string& configured = options.*kind->value;
    if (!configured.empty() && configured != token.view()) {
      log_.warn("the {} token in {} replaces the token of the settings", name, file_.path());
    }
    configured = token.view();
  }
}

void SavedTokens::save(const std::string& kind, const std::string& token, Function<void(Result<>)> done) {
  std::erase_if(tokens_, [&](const auto& record) { return record.first == kind; });
  if (!token.empty()) tokens_.emplace_back(kind, Blob(token));
  file_.changed();
  file_.flush(std::move(done));
}

}  // namespace witan::agent
