witan_module(
  NAME program/migrate/zookeeper
  SOURCES digest.cc directory.cc files.cc input.cc log.cc make_store.cc report.cc snapshot.cc source.cc transaction.cc
          tree.cc from_store.cc export.cc acl_names.cc
  HEADERS digest.h directory.h file_header.h files.h imported.h input.h log.h make_store.h owner.h report.h snapshot.h
          source.h testing/file_builders.h transaction.h tree.h from_store.h export.h acl_names.h
  TESTS directory_test.cc log_test.cc make_store_test.cc snapshot_test.cc testing/file_builders.cc transaction_test.cc
        tree_test.cc
  DEPS foundation/base foundation/env foundation/wire core/store
  PUBLIC_LIBS absl::btree
  LIBS witan::zlib witan::snappy)
