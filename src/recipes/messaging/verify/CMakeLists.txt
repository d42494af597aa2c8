witan_part(SOURCES messages.cc HEADERS messages.h TESTS messages_test.cc)
