witan_module(
  NAME core/auth
  SOURCES cipher.cc judge.cc password.cc rights.cc signing.cc tables.cc trial.cc public_keys.cc sasl_secret.cc
  HEADERS cipher.h judge.h password.h rights.h signing.h tables.h trial.h public_keys.h sasl_secret.h check_status.h
  TESTS judge_test.cc rights_test.cc signing_test.cc tables_test.cc trial_test.cc
  DEPS foundation/base
  LIBS OpenSSL::Crypto witan::crypt
  PUBLIC_LIBS absl::flat_hash_map)
