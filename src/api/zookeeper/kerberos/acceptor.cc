#include "api/zookeeper/kerberos/acceptor.h"

#include <fmt/format.h>
#include <gssapi/gssapi_ext.h>
#include <gssapi/gssapi_krb5.h>
#include <array>
#include <cstdint>
#include <string_view>
#include <utility>

namespace witan::api::zookeeper {

namespace {

// The only offered layer, "none", and a buffer size of 0 (RFC 4752, 3.3).
constexpr std::string_view kNoSecurityLayer("\x01\0\0\0", 4);

// Owns an object of the library.
template <class Handle, OM_uint32 (*kRelease)(OM_uint32*, Handle*)>
struct GssOwner {
  GssOwner() = default;
  GssOwner(const GssOwner&) = delete;
  GssOwner& operator=(const GssOwner&) = delete;
  ~GssOwner() {
    OM_uint32 ignored = 0;
    kRelease(&ignored, &handle);
  }

  Handle handle{};
};

OM_uint32 release_gss_context(OM_uint32* minor, gss_ctx_id_t* context) {
  return gss_delete_sec_context(minor, context, nullptr);
}

using GssBuffer = GssOwner<gss_buffer_desc, gss_release_buffer>;
using GssName = GssOwner<gss_name_t, gss_release_name>;
using GssKeys = GssOwner<gss_cred_id_t, gss_release_cred>;

std::string bytes_in(const GssBuffer& buffer) {
  const auto* const begin = static_cast<const char*>(buffer.handle.value);
  return {begin, begin + buffer.handle.length};
}

std::string gss_status_text(OM_uint32 status, int type) {
  OM_uint32 ignored = 0;
  OM_uint32 position = 0;
  GssBuffer text;
  gss_display_status(&ignored, status, type, nullptr, &position, &text.handle);
  return bytes_in(text);
}

// Calls a function of the library, whose first parameter receives the details of an error.
Result<> call_gss(auto function, auto... arguments) {
  OM_uint32 minor = 0;
  const OM_uint32 major = function(&minor, arguments...);
  if (major == GSS_S_COMPLETE) return {};
  const bool has_details = minor != 0 && (major == GSS_S_FAILURE || major == GSS_S_NO_CRED);
  return fail(Code::Refused,
              has_details ? gss_status_text(minor, GSS_C_MECH_CODE) : gss_status_text(major, GSS_C_GSS_CODE));
}

// Empty if krb5.conf names none.
std::string realm_of_system() {
  krb5_context context = nullptr;
  if (krb5_init_context(&context) != 0) return {};
  char* name = nullptr;
  std::string realm = krb5_get_default_realm(context, &name) == 0 ? name : "";
  krb5_free_default_realm(context, name);
  krb5_free_context(context);
  return realm;
}

// The keys refer to the keytab, so a new version of that file counts at once.
Result<> acquire_keys(KerberosSettings settings, GssKeys& keys) {
  GssName name;
  if (!settings.principal.empty() && settings.principal != "*") {
    if (!settings.principal.contains('@')) settings.principal += '@' + settings.names.default_realm;
    gss_buffer_desc text{settings.principal.size(), settings.principal.data()};
    TRY(call_gss(gss_import_name, &text, GSS_KRB5_NT_PRINCIPAL_NAME, &name.handle));
  }
  const std::string cache = "file2:" + settings.replay_cache;
  const std::string keytab = "FILE:" + settings.keytab;
  std::array<gss_key_value_element_desc, 2> files = {{{"rcache", cache.c_str()}, {"keytab", keytab.c_str()}}};
  const gss_key_value_set_desc store{settings.keytab.empty() ? 1U : 2U, files.data()};
  return call_gss(gss_acquire_cred_from, name.handle, OM_uint32{GSS_C_INDEFINITE}, gss_mech_set_krb5, GSS_C_ACCEPT,
                  &store, &keys.handle, nullptr, nullptr);
}

struct KerberosService {
  GssKeys keys;
  GssKeys all_keys;  // of every principal in the keytab
  ShortNames names;
};

class GssExchange final : public KerberosExchange {
 public:
  explicit GssExchange(std::shared_ptr<const KerberosService> service) : service_(std::move(service)) {}

  Result<SaslStep> answer(std::string token) override {
    gss_buffer_desc input{token.size(), token.data()};
    switch (std::exchange(awaited_, Awaited::Nothing)) {
      case Awaited::Ticket: return accept_ticket(input);
      case Awaited::Acknowledgement: return offer_layer();
      case Awaited::Layer: return accept_layer(input);
      case Awaited::Nothing: break;
    }
    return fail(Code::Refused, "the exchange has ended");
  }

 private:
  enum class Awaited : uint8_t { Ticket, Acknowledgement, Layer, Nothing };

  // The server has an answer of its own only for a client that wants mutual authentication.
  Result<SaslStep> accept_ticket(gss_buffer_desc& ticket) {
    GssName client;
    GssBuffer proof;
    const auto accept_with = [&](const GssKeys& keys) {
      return call_gss(gss_accept_sec_context, &context_.handle, keys.handle, &ticket, nullptr, &client.handle, nullptr,
                      &proof.handle, nullptr, nullptr, nullptr);
    };
    if (const Result<> accepted = accept_with(service_->keys); !accepted) {
      // Java also tries a key with another version number. MIT's library does so only without a principal.
      (void)call_gss(gss_release_buffer, &proof.handle);
      (void)call_gss(release_gss_context, &context_.handle);
      const Result<> again = accept_with(service_->all_keys);
      if (!again || !is_for_this_service().value_or(false)) return accepted.error();
    }
    GssBuffer name;
    TRY(call_gss(gss_display_name, client.handle, &name.handle, nullptr));
    principal_ = bytes_in(name);
    if (principal_.starts_with("WELLKNOWN/ANONYMOUS@")) return fail(Code::Refused, "the ticket is anonymous");
    if (proof.handle.length == 0) return offer_layer();
    awaited_ = Awaited::Acknowledgement;
    return SaslStep{.token = bytes_in(proof)};
  }

  // True if the key that has opened the ticket belongs to the principal of the server.
  Result<bool> is_for_this_service() const {
    GssName own;
    GssName used;
    int is_equal = 0;
    TRY(call_gss(gss_inquire_cred, service_->keys.handle, &own.handle, nullptr, nullptr, nullptr));
    TRY(call_gss(gss_inquire_context, context_.handle, nullptr, &used.handle, nullptr, nullptr, nullptr, nullptr,
                 nullptr));
    TRY(call_gss(gss_compare_name, own.handle, used.handle, &is_equal));
    return is_equal != 0;
  }

  Result<SaslStep> offer_layer() {
    std::string offer(kNoSecurityLayer);
    gss_buffer_desc input{offer.size(), offer.data()};
    GssBuffer wrapped;
    TRY(call_gss(gss_wrap, context_.handle, 0, gss_qop_t{GSS_C_QOP_DEFAULT}, &input, nullptr, &wrapped.handle));
    awaited_ = Awaited::Layer;
    return SaslStep{.token = bytes_in(wrapped)};
  }

  // The client may name another identity after its choice. Only the principal of the ticket counts.
  Result<SaslStep> accept_layer(gss_buffer_desc& wrapped) {
    GssBuffer plain;
    TRY(call_gss(gss_unwrap, context_.handle, &wrapped, &plain.handle, nullptr, nullptr));
    const std::string choice = bytes_in(plain);
    if (choice.size() < kNoSecurityLayer.size() || choice[0] != kNoSecurityLayer[0]) {
      return fail(Code::Refused, "the client wants a security layer; use TLS instead");
    }
    return SaslStep{.user = service_->names.id_of(principal_)};
  }

  const std::shared_ptr<const KerberosService> service_;
  GssOwner<gss_ctx_id_t, release_gss_context> context_;
  Awaited awaited_ = Awaited::Ticket;
  std::string principal_;
};

}  // namespace

Result<KerberosAcceptor> open_kerberos(KerberosSettings settings) {
  if (settings.names.default_realm.empty()) settings.names.default_realm = realm_of_system();
  const auto service = std::make_shared<KerberosService>();
  service->names = TRY(ShortNames::parse(settings.names));
  if (const Result<> acquired = acquire_keys(settings, service->keys); !acquired) {
    return fail(Code::Invalid,
                fmt::format("Kerberos cannot use the keytab '{}' for {}: {}; compare keyTab and principal of the JAAS "
                            "file with `klist -k`",
                            settings.keytab, settings.principal, acquired.error().message));
  }
  settings.principal.clear();
  TRY(acquire_keys(settings, service->all_keys));
  return KerberosAcceptor([service] { return std::make_unique<GssExchange>(service); });
}

}  // namespace witan::api::zookeeper
