witan_part(SOURCES candidacy.cc entrance.cc bootstrap_server.cc search.cc verdict.cc
           HEADERS candidacy.h entrance.h bootstrap_server.h search.h verdict.h TESTS search_test.cc)
