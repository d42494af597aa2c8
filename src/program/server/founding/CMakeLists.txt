witan_part(SOURCES candidacy.cc entrance.cc lobby.cc search.cc verdict.cc
           HEADERS candidacy.h entrance.h lobby.h search.h verdict.h TESTS search_test.cc)
