witan_part(SOURCES bindings.cc jwt.cc key_cache.cc key_fetch.cc key_set.cc login.cc method.cc method_records.cc
                   verifiers.cc
           HEADERS bindings.h jwt.h key_cache.h key_fetch.h key_set.h method.h verifiers.h
           TESTS key_cache_test.cc)
