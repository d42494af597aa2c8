witan_part(SOURCES gateway.cc json_input.cc json_mapping.cc json_output.cc routes.cc
           HEADERS gateway.h json_input.h json_mapping.h json_output.h routes.h
           TESTS json_test.cc)
