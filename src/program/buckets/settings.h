// The address of a bucket, from the variables and files that the tools of AWS read (docs/operate/buckets.md).
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "program/buckets/transport.h"

namespace witan::buckets {

inline bool is_bucket_url(std::string_view path) { return path.starts_with("s3://"); }

struct Location {
  std::string bucket;
  std::string key;  // without a slash at either end; may be empty
};
// Parses s3://BUCKET/KEY. Repeated slashes count as one, as in a path. Error: Invalid.
Result<Location> parse_location(std::string_view url);

// Returns the settings of one section of an INI file, which have the form `a = b` or `a: b`. An indented setting below
// `s3 =` is named "s3.NAME".
Fields parse_section(std::string_view text, std::string_view section);

class Settings {
 public:
  // Returns the empty text for a variable that is not set.
  using Variables = std::function<std::string(const std::string& name)>;

  // Reads the profile from both files. Errors: Refused, for a named file or profile that is missing.
  static Result<Settings> read(const Variables& variables);

  // Without blanks at its ends, because a Secret of Kubernetes that was made from a file often ends with a line break.
  std::string variable(const std::string& name) const;
  std::string of_profile(const std::string& name) const { return profile_.contains(name) ? profile_.at(name) : ""; }
  // The variable AWS_NAME, or else the setting `name` of the profile.
  std::string get(const std::string& name) const;

  std::string region() const;
  // The URL below which the objects are, without a final slash.
  std::string url_of_bucket(const std::string& bucket) const;
  std::string url_of_token_service() const;
  // True if the endpoint looks like the URL of this bucket. Only the store can tell, because a host may have any name.
  bool endpoint_names(const std::string& bucket) const;

 private:
  // Empty if the settings name no endpoint for this service.
  std::string own_endpoint(const std::string& service) const;
  std::string amazon_host(std::string_view service) const;

  Variables variables_;
  Fields profile_;
};

}  // namespace witan::buckets
