witan_part(SOURCES datacenter_name.cc
                   copied_roles.cc federation.cc forwarding.cc greeting.cc replica.cc replicator.cc routes.cc
                   receipt.cc token_sweep.cc
           HEADERS datacenter_name.h
                   copied_roles.h federation.h forwarding.h greeting.h links.h replica.h replicator.h
                   receipt.h token_sweep.h
           TESTS federation_test.cc replica_test.cc)
