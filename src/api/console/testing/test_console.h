// TestConsole: a console and a registry on a real store and virtual time.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "api/console/console.h"
#include "core/node/testing/fake_client.h"
#include "foundation/base/check.h"
#include "services/discovery/live_view.h"

namespace witan::console::testing {

struct TestConsole {
  struct Answer {
    unsigned status = 0;
    std::string body;
  };

  // The fake client has one listener, so the registry has a client and a store of its own.
  TestConsole() {
    console.set_registry({.view = &live, .committer = &committer, .is_guarded = [this] { return consul_is_guarded; }});
    loop.run();
  }

  void put(std::string_view key, std::string_view value = {}, int64_t lease = 0) {
    if (lease != 0) client.apply(store::LeaseGrant{.id = store::LeaseId(lease), .ttl_ms = 60'000});
    client.apply(store::Put{.key = key, .value = value, .lease = store::LeaseId(lease)});
  }

  // Lets time pass until the answer arrives.
  Answer send(const api::PageRequest& request) {
    std::optional<Answer> answer;
    console.serve(request, [&answer](const api::PageResponse& page) {
      CHECK(!answer, "a request has two answers");
      answer = {page.status, std::string(page.body->front().view())};
    });
    loop.run_until([&] { return answer.has_value(); });
    CHECK(answer.has_value(), "{} has no answer", request.target);
    return std::move(answer).value_or(Answer());
  }
  // `user` is the name in the client's certificate.
  Answer call(std::string_view name, std::string body = {}, std::string user = {}) {
    return send({.peer = {.remote = "127.0.0.1:1", .common_name = std::move(user)},
                 .method = "POST",
                 .target = "/ui/api/" + std::string(name),
                 .body = std::move(body)});
  }

  void ask_member(MemberId member, Function<void(Result<Blob>)> done) {
    ++questions;
    const auto found = reports.find(member);
    const Result<Blob> report = found == reports.end() ? fail(Code::NotLeader, "down") : Result<Blob>(found->second);
    loop.post([report, done = std::move(done)]() mutable { done(report); });
  }

  std::map<MemberId, Blob> reports;  // of the other members that are reachable
  int questions = 0;
  bool consul_is_guarded = false;
  env::testing::TestLoop loop;
  node::testing::FakeClient client{loop};
  node::testing::FakeClient registry_client{loop};
  const discovery::Options registry_options{};
  discovery::LiveView live{loop, registry_client, registry_options};
  discovery::Committer committer{loop, registry_client, live, Rng(1)};
  env::Metrics metrics{nullptr};
  Console console{loop, client, {.metrics = &metrics}, [this](MemberId member, Duration /*timeout*/, auto done) {
                    ask_member(member, std::move(done));
                  }};
};

}  // namespace witan::console::testing
