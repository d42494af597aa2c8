witan_module(
  NAME services/status
  SOURCES cluster_status.cc links.cc member_metrics.cc
  HEADERS cluster_status.h links.h member_metrics.h
  TESTS cluster_status_test.cc
  DEPS foundation/base foundation/wire)
