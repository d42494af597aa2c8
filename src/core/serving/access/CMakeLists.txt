witan_part(
  SOURCES access_control.cc early_login.cc login_tokens.cc passwords.cc setup.cc table_changes.cc token_uses.cc
          trial_rounds.cc
  HEADERS access_control.h audit_record.h early_login.h
          login_tokens.h options.h passwords.h setup.h table_changes.h token_uses.h trial_rounds.h user_limits.h
  TESTS access_control_test.cc login_tokens_test.cc)
