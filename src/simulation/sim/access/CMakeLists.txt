witan_part(SOURCES administrator.cc guest.cc record.cc requests.cc short_tokens.cc zookeeper_guest.cc
           HEADERS clients.h record.h requests.h short_tokens.h TESTS conditions_test.cc worlds_test.cc DEPS core/auth)
