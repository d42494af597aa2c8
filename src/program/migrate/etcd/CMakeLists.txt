witan_module(
  NAME program/migrate/etcd
  SOURCES access_records.cc bolt_reader.cc bolt_writer.cc compare.cc export.cc import.cc key_records.cc
          snapshot_file.cc wrapped_state.cc origin.cc
  HEADERS access_records.h bolt_layout.h bolt_reader.h bolt_writer.h compare.h export.h import.h key_records.h
          snapshot_file.h testing/memory_file.h wrapped_state.h origin.h
  TESTS bolt_test.cc round_trip_test.cc
  DEPS foundation/base foundation/env core/auth core/store foundation/proto
  LIBS absl::strings absl::flat_hash_set)
