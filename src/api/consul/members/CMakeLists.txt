witan_part(SOURCES changes.cc contacts.cc leader.cc roster.cc routes.cc server_report.cc
           HEADERS changes.h contacts.h failure.h leader.h roster.h seat.h server_report.h TESTS roster_test.cc)
