witan_part(SOURCES definition.cc execution.cc routes.cc HEADERS definition.h execution.h
                                                                query_meta.h TESTS prepared_test.cc)
