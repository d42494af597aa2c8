witan_module(
  NAME program/buckets
  SOURCES answers.cc curl_transport.cc settings.cc credentials.cc bucket.cc claim.cc object_file.cc bucket_disk.cc
          read_ahead.cc store_checks.cc
  HEADERS answers.h transport.h settings.h credentials.h bucket.h claim.h object_file.h bucket_disk.h
          read_ahead.h store_checks.h testing/memory_store.h
  TESTS bucket_test.cc
  DEPS foundation/base foundation/env foundation/wire foundation/os
  TEST_DEPS foundation/env/testing
  LIBS witan::curl_headers witan::pugixml absl::strings)
