// Copies the records of consul_kinds(), one kind after the other.
#include <absl/time/time.h>
#include <fmt/format.h>
#include <algorithm>
#include <cstddef>
#include <string>
#include "foundation/base/printable.h"
#include "foundation/http/consul_error.h"
#include "foundation/wire/granted_token.h"
#include "foundation/wire/json_object.h"
#include "program/cli/import/consul_copy.h"
#include "program/cli/import/consul_kinds.h"
#include "program/cli/terminal.h"

namespace witan::cli {

namespace {

// The fields of a record that Witan derives or measures itself.
bool is_derived_field(const std::string& path, const wire::Json& parent) {
  if (path == "/Check/Status" || path == "/Check/Output") return !parent["Definition"].is_blank();
  return path == "/CreateTime" || path == "/Policies/Name" || path == "/Roles/Name" ||
         path == "/TemplatedPolicies/TemplateID";
}

// Returns a text that is equal for values with the same meaning: without empty fields, and with sorted names.
std::string meaning_of(const wire::Json& value, const std::string& path = "") {
  if (value.is_blank() || value.encoded() == R"("0s")") return "";
  if (path == "/Token") return "hidden";
  absl::Time time;
  const bool is_time = path == "/ExpirationTime" && absl::ParseTime(absl::RFC3339_full, value.text(), &time, nullptr);
  if (is_time) return std::to_string(absl::ToUnixMillis(time));
  if (!value.is_list() && !value.is_object()) return value.encoded();
  wire::Texts parts;
  if (value.is_list()) {
    for (const wire::Json item : value.items()) parts.push_back(meaning_of(item, path));
  } else {
    for (const auto& [name, field] : value.fields()) {
      const std::string inner = fmt::format("{}/{}", path, name);
      const std::string meaning = is_derived_field(inner, value) ? "" : meaning_of(field, inner);
      if (!meaning.empty()) parts.push_back(fmt::format("{}:{}", name, meaning));
    }
  }
  if (value.is_object() || path == "/Roles") std::ranges::sort(parts);
  return parts.empty() ? "" : fmt::format("[{}]", fmt::join(parts, ","));
}

bool has_record(const ConsulRecords& stored, const std::string& id, const ConsulRecord& wanted) {
  if (!stored.by_id.contains(id)) return false;
  const wire::JsonDocument found(stored.by_id.at(id).write.body);
  return meaning_of(found.root()) == meaning_of(wire::JsonDocument(wanted.write.body).root());
}

// Returns false if Witan refuses.
Result<bool> erase_record(ConsulCopy& copy, const ConsulRecord& record) {
  const auto erased = send_to(copy.target, record.erase.method, record.erase.url, record.erase.body);
  if (erased || erased.error().code == Code::NotFound) return true;
  TRY(copy.excuse("the deletion of " + record.label, erased.error()));
  return false;
}

// Agents and applications need their grants before the last run of the import, so --prune must not delete a grant.
Result<> find_granted_records(ConsulCopy& copy) {
  const wire::JsonDocument tokens(TRY(get_from(copy.target, ConsulUrl("acl/tokens"))));
  for (const wire::Json token : tokens.root().items()) {
    if (wire::grant_of_token(token).empty()) continue;
    copy.spared.insert(token["AccessorID"].text());
    for (const char* const links : {"Roles", "Policies"}) {
      for (const wire::Json link : token[links].items()) copy.spared.insert(link["ID"].text());
    }
  }
  return tokens.check();
}

// The APIs share their roles. So --prune takes from a role of etcd's clients only what Consul can give, its links.
// An earlier release ignores the parameter, and so keeps all roles.
Result<> spare_roles_of_etcd(ConsulCopy& copy, ConsulRecords& stored) {
  const wire::JsonDocument roles(TRY(get_from(copy.target, ConsulUrl("acl/roles").with("used-by-etcd"))));
  for (const wire::Json role : roles.root().items()) {
    const auto found = stored.by_id.find(role["ID"].text());
    if (found == stored.by_id.end()) continue;
    ConsulRecord& record = found->second;
    const bool has_links =
        role["Policies"] || role["ServiceIdentities"] || role["NodeIdentities"] || role["TemplatedPolicies"];
    if (!has_links) copy.spared.insert(record.public_id);
    wire::JsonObject without_links;
    without_links.field("Name", role["Name"].text()).field("Description", role["Description"].text());
    record.label = "the policies and identities of " + record.label;
    record.erase = {"PUT", record.write.url, without_links.text()};
  }
  return roles.check();
}

// Consul's entries become keys, which a role of etcd may cover. An earlier release marks no role.
Result<> warn_of_readers_of_etcd(const ConsulCopy& copy) {
  const wire::JsonDocument roles(TRY(get_from(copy.target, ConsulUrl("acl/roles").with("used-by-etcd"))));
  for (const wire::Json role : roles.root().items()) {
    if (!role["ReadsAllEntries"].flag()) continue;
    print_error(fmt::format(
        "witan: warning: the users of the role {} can read all imported entries through etcd's API: narrow the role "
        "with `witan auth role`",
        printable(role["Name"].text())));
  }
  return roles.check();
}

// Returns the number of records that only Witan has, without the token of the import and without the spared records.
// The import cannot tell whether Consul has deleted such a record, or whether somebody has created the record in Witan.
// So the user must choose if the record can give access.
Result<size_t> prune_records(ConsulCopy& copy, const ConsulKind& kind, const ConsulRecords& wanted,
                             const ConsulRecords& stored) {
  size_t surplus = 0;
  for (const auto& [id, record] : stored.by_id) {
    if (wanted.by_id.contains(id) || id == copy.target.token || copy.spared.contains(record.public_id)) continue;
    ++surplus;
    if (surplus <= kListedSurplus) copy.surplus.push_back(record.label);
    if (copy.command.prunes && !copy.command.dry_run) TRY(erase_record(copy, record));
  }
  const bool gives_access = kind.is_acl || kind.name == "intentions";
  if (surplus > 0 && gives_access && !copy.command.prunes && !copy.command.keeps_surplus) {
    copy.not_carried.push_back(fmt::format(
        "the deletion of the {} that only Witan has ({}), which stay valid: add --prune to delete them, or --no-prune "
        "if they were created in Witan",
        kind.name, surplus));
  }
  return surplus;
}

// Returns those of `ids` that were written. A refused record gets a second attempt after all others, which may free
// its name. Before that, --prune deletes its older version, so that no outdated right stays.
Result<wire::Texts> write_records(ConsulCopy& copy, const ConsulKind& kind, const wire::Texts& ids,
                                  const ConsulRecords& wanted, ConsulRecords& stored) {
  const auto write = [&](const std::string& id) {
    const ConsulRequest& request = wanted.by_id.at(id).write;
    return send_to(copy.target, request.method, stored.by_id.contains(id) ? stored.by_id.at(id).write.url : request.url,
                   request.body);
  };
  wire::Texts written;
  wire::Texts refused;
  for (const std::string& id : ids) {
    copy.progress.show(kind.name, written.size(), ids.size());
    const Result<ConsulAnswer> done = write(id);
    if (!done && done.error().code == Code::Unknown) return done.error();
    (done ? written : refused).push_back(id);
    const bool is_outdated = !done && http::consul_status(done.error()) == 400 && stored.by_id.contains(id);
    if (!is_outdated || !copy.command.prunes || !kind.is_acl || id == copy.target.token) continue;
    const bool is_erased = TRY(erase_record(copy, stored.by_id.at(id)));
    if (is_erased) stored.by_id.erase(id);
  }
  for (const std::string& id : refused) {
    const Result<ConsulAnswer> done = write(id);
    if (done) {
      written.push_back(id);
    } else {
      TRY(copy.excuse(wanted.by_id.at(id).label + (stored.by_id.contains(id) ? ", whose older version stays" : ""),
                      done.error()));
    }
  }
  return written;
}

void note_checks_that_run(const ConsulRecords& checks) {
  const auto has_definition = [](const auto& check) {
    return !meaning_of(wire::JsonDocument(check.second.write.body).root()["Check"]["Definition"]).empty();
  };
  if (const auto count = std::ranges::count_if(checks.by_id, has_definition); count > 0) {
    print_error(fmt::format(
        "witan: note: the members will run the external checks with a definition ({}), which Consul only stores: let "
        "the members reach those services",
        count));
  }
}

// Deletions come first, because a new record may have the name of an old one.
Result<> copy_kind(ConsulCopy& copy, const ConsulKind& kind) {
  copy.progress.show(kind.name);
  const ConsulRecords wanted = TRY(kind.read(copy.source));
  ConsulRecords stored = TRY(kind.read(copy.target));
  if (kind.name == "roles") TRY(spare_roles_of_etcd(copy, stored));
  if (kind.name == "external checks") note_checks_that_run(wanted);
  std::ranges::copy(wanted.omitted, std::back_inserter(copy.not_carried));
  CopyCount count{.kind = kind.name, .found = wanted.by_id.size()};
  count.surplus = TRY(prune_records(copy, kind, wanted, stored));
  wire::Texts written;
  for (const auto& [id, record] : wanted.by_id) {
    if (record.is_opaque || !has_record(stored, id, record)) written.push_back(id);
  }
  if (!copy.command.dry_run) written = TRY(write_records(copy, kind, written, wanted, stored));
  count.written = written.size();
  copy.counts.push_back(count);
  if (copy.command.dry_run || written.empty()) return {};
  stored = TRY(kind.read(copy.target));
  for (const std::string& id : written) {
    const ConsulRecord& record = wanted.by_id.at(id);
    if (!has_record(stored, id, record))
      copy.not_carried.push_back(record.label + ": Witan returns it differently; compare both sides");
  }
  return {};
}

}  // namespace

Result<> copy_records(ConsulCopy& copy, bool with_acls) {
  if (with_acls) TRY(find_granted_records(copy));
  if (with_acls) TRY(warn_of_readers_of_etcd(copy));
  for (const ConsulKind& kind : consul_kinds()) {
    if (with_acls || !kind.is_acl) TRY(copy_kind(copy, kind));
  }
  return {};
}

}  // namespace witan::cli
