#include "api/agent/shared_bodies.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>

#include "foundation/wire/gzip.h"

namespace witan::agent {

Result<std::string> expand_body(std::string_view compressed, const env::MemoryBudget& budget) {
  constexpr uint32_t kStep = 32 << 10;
  env::MemoryShare memory(budget);
  wire::Gunzip stream(compressed);
  std::string body;
  for (bool has_ended = false; !has_ended;) {
    has_ended = TRY(stream.expand(body, kStep));
    const bool fits = memory.resize(body.size());
    if (!fits) return fail(Code::Exhausted, "rate limit exceeded: large answers use too much memory; ask for less");
  }
  return body;
}

SharedBodies::SharedBodies(env::Loop& loop, env::MemoryBudget memory) : loop_(loop), memory_(std::move(memory)) {}

Result<api::consul::EncodedPtr> SharedBodies::add(const std::string& digest, std::string_view compressed) {
  if (const auto known = bodies_.find(digest); known != bodies_.end()) {
    known->second.received = loop_.now();
    return known->second.body;
  }
  const size_t max_bytes = std::min(kMaxBytes, memory_.limit() / 8);
  if (bytes_ > max_bytes) drop_oldest();  // one large body must not leave the next one without memory
  const std::string text = TRY(expand_body(compressed, memory_));
  while (!bodies_.empty() && (bodies_.size() >= kMaxBodies || bytes_ + text.size() > max_bytes)) drop_oldest();
  const auto body = std::make_shared<api::consul::Encoded>(memory_);
  body->pieces.emplace_back(text);
  body->memory.resize(text.size());
  if (bodies_.empty()) timer_.start(kLifetime, [this] { drop_expired(); });
  bodies_.emplace(digest, Entry{body, loop_.now()});
  bytes_ += text.size();
  return api::consul::EncodedPtr(body);
}

api::consul::EncodedPtr SharedBodies::find(const std::string& digest) const {
  const auto found = bodies_.find(digest);
  return found == bodies_.end() ? nullptr : found->second.body;
}

void SharedBodies::drop_oldest() {
  const auto oldest = std::ranges::min_element(bodies_, {}, [](const auto& one) { return one.second.received; });
  bytes_ -= oldest->second.body->memory.size();
  bodies_.erase(oldest);
}

void SharedBodies::drop_expired() {
  const auto has_expired = [this](const auto& one) { return loop_.now() - one.second.received >= kLifetime; };
  for (auto left = std::ranges::count_if(bodies_, has_expired); left > 0; --left) drop_oldest();
  if (!bodies_.empty()) timer_.start(kLifetime, [this] { drop_expired(); });
}

}  // namespace witan::agent
