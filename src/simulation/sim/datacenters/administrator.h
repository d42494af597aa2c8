// Administrator: creates, changes, renames and deletes tokens, roles and intentions through Consul's API. The few names
// and secrets are used again and again. It chooses each request from the newest committed tables.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "simulation/sim/datacenters/callers.h"

namespace witan::sim::datacenters {

class Administrator final : public HttpCaller {
 public:
  struct Request {
    std::string event;  // is counted after a success
    std::string line;   // method and target
    std::string body;
    Datacenter datacenter = Datacenter::Primary;
  };

  explicit Administrator(Deployment& deployment);

  // Returns the requests for the KV entries, the instances and the first intention. Each may be repeated.
  std::vector<Request> initial_data() const;
  // Returns the request for a missing policy, first role or token; none if all exist. Such a token does not expire.
  std::optional<Request> next_missing();
  // Returns the request that deletes a token; none if the token is missing.
  std::optional<Request> deletion_of(size_t number) const;

  // Sends the request to a random member of its datacenter. Requires !busy().
  void send(const Request& request);
  bool succeeded() const { return client_.answer().status == 200; }

 private:
  void call_at_random() override;
  Request change_token();
  Request change_role();
  Request change_intention();
  // `ttl`: zero for a token that does not expire.
  Request create_token(size_t number, Duration ttl);
  Request create_role(const std::string& name);
  // Returns the JSON fields that give a token its rights, which are random for a reader.
  std::string draw_links(size_t number);
  // Returns null if the token is missing or has expired.
  const auth::Token* find_token(size_t number) const;
  const auth::Tables& tables(Datacenter datacenter) const { return deployment_.site(datacenter).recorder.tables(); }
};

}  // namespace witan::sim::datacenters
