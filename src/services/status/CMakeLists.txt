witan_module(
  NAME services/status
  SOURCES cluster_status.cc condition.cc conditions.cc links.cc member_metrics.cc own_conditions.cc problem_rules.cc
          risk_rules.cc trust_rules.cc verdict.cc
  HEADERS cluster_status.h condition.h links.h member_metrics.h own_conditions.h rules.h stall_errors.h verdict.h
  TESTS cluster_status_test.cc
  DEPS foundation/base foundation/env foundation/wire)
