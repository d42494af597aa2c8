witan_part(
  SOURCES consul_probes.cc etcd_probes.cc faults.cc promise.cc world.cc zookeeper_probes.cc
  HEADERS faults.h probes.h promise.h world.h
  TESTS worlds_test.cc)
