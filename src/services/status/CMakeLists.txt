witan_module(
  NAME services/status
  SOURCES cluster_status.cc links.cc member_metrics.cc setting_warnings.cc trust_warnings.cc
  HEADERS cluster_status.h links.h member_metrics.h setting_warnings.h stall_errors.h trust_warnings.h
  TESTS cluster_status_test.cc
  DEPS foundation/base foundation/wire)
