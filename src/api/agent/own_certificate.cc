#include "api/agent/own_certificate.h"

#include <utility>
#include "foundation/env/replace_file.h"

namespace witan::agent {

namespace {

constexpr Duration kOwnCertificatePoll = seconds(1);
// Longer than the interval of reports, from which the agent learns the issuer of its new certificate.
constexpr Duration kPauseAfterOrder = seconds(5);

}  // namespace

OwnCertificate::OwnCertificate(const Directory& directory, api::consul::LeafSource& source, Options options, Logger log)
    : directory_(directory), source_(source), options_(std::move(options)), log_(std::move(log)),
      timer_(directory.loop) {
  timer_.start({}, [this] { poll(); });
}

void OwnCertificate::poll() {
  const std::string issuer = source_.issuer();
  if (leaf_ && (issuer.empty() || issuer == leaf_->issuer) && !is_due(leaf_->certificate, directory_.loop.wall())) {
    return timer_.start(kOwnCertificatePoll, [this] { poll(); });
  }
  const Result<mesh::KeyPair> pair = mesh::make_key_pair();
  if (!pair) return finish(pair.error());
  order_ = source_.sign(
      {options_.node, pair->public_key, options_.token(), options_.hosts},
      [this, key = pair->private_key](const Result<mesh::Leaf>& leaf) { leaf ? save(*leaf, key) : finish(leaf); });
}

void OwnCertificate::save(const mesh::Leaf& leaf, const std::string& key) {
  const auto saved = std::make_shared<Result<mesh::Leaf>>(leaf);
  const auto write = [saved, directory = directory_, path = options_.path, text = leaf.certificate.pem + key] {
    const Result<> written = env::replace_file(directory.disk, directory.path, path, text);
    if (!written) *saved = written.error();
  };
  directory_.worker.run(write, guard_.wrap([this, saved] { finish(*saved); }));
}

void OwnCertificate::finish(const Result<mesh::Leaf>& saved) {
  saved ? failure_.end()
        : failure_.raise("auto_encrypt has no new certificate for HTTPS yet: {}", saved.error().message);
  if (saved) leaf_ = *saved;
  timer_.start(kPauseAfterOrder, [this] { poll(); });
}

}  // namespace witan::agent
