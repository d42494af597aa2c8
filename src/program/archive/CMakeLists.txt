witan_module(
  NAME program/archive
  SOURCES archiver.cc blocks.cc catalog.cc full_backup.cc replay.cc retention.cc
  HEADERS archiver.h blocks.h catalog.h cluster.h full_backup.h replay.h retention.h testing/test_cluster.h
  TESTS archive_test.cc
  DEPS foundation/base foundation/env foundation/proto foundation/wire core/auth core/store
  TEST_DEPS foundation/env/testing
  LIBS witan::zstd absl::strings absl::time)
