witan_module(
  NAME core/wal
  SOURCES buffered_reader.cc errors.cc format.cc log.cc log_index.cc recovery.cc snapshot_files.cc snapshot_format.cc
          snapshot_reader.cc snapshot_writer.cc
  HEADERS buffered_reader.h errors.h format.h log.h log_index.h recovery.h snapshot_files.h snapshot_format.h
          snapshot_reader.h snapshot_writer.h testing/model_log.h
  TESTS crash_test.cc damage_test.cc log_index_test.cc log_test.cc snapshot_files_test.cc testing/model_log.cc
  DEPS foundation/env core/raft
  LIBS witan::zstd
  TEST_DEPS foundation/env/testing)
