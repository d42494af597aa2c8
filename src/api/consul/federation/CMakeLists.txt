witan_part(SOURCES federation.cc forwarding.cc greeting.cc replica.cc replicator.cc routes.cc
           HEADERS federation.h forwarding.h greeting.h links.h replica.h replicator.h TESTS federation_test.cc)
