witan_part(SOURCES failover_check.cc
                   definition.cc execution.cc routes.cc HEADERS failover_check.h
                                                                definition.h execution.h
                                                                query_meta.h TESTS prepared_test.cc)
