witan_part(SOURCES changes.cc contacts.cc departures.cc leader.cc member_monitor.cc routes.cc server_report.cc
                   server_ports.cc
           HEADERS changes.h contacts.h departures.h failure.h leader.h member_monitor.h member_setup.h server_report.h
                   server_ports.h
           TESTS member_monitor_test.cc)
