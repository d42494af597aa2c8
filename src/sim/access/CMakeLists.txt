witan_part(SOURCES administrator.cc guest.cc record.cc zookeeper_guest.cc
           HEADERS clients.h record.h TESTS worlds_test.cc DEPS auth)
