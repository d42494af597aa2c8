witan_part(SOURCES acceptor.cc short_names.cc HEADERS acceptor.h short_names.h TESTS short_names_test.cc)
