witan_module(
  NAME services/mesh
  SOURCES certificates.cc config_entries.cc identity.cc idle_settings.cc intentions.cc roots.cc signer.cc
  HEADERS certificates.h config_entries.h identity.h idle_settings.h intentions.h roots.h signer.h
  TESTS intentions_test.cc signer_test.cc
  DEPS foundation/base core/auth foundation/wire
  LIBS OpenSSL::Crypto absl::strings)
