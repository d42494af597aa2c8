witan_module(
  NAME recipes/mirror
  SOURCES changes.cc checkpoint.cc clusters.cc comparison.cc copier.cc demotion.cc inspection.cc mirror.cc verification.cc
          cautions.cc flows.cc loop_detector.cc promotion.cc rehearsal.cc
  HEADERS changes.h checkpoint.h clusters.h comparison.h copier.h demotion.h inspection.h mirror.h verification.h
          cautions.h flows.h loop_detector.h promotion.h rehearsal.h
  TESTS changes_test.cc mirror_test.cc
  DEPS foundation/base foundation/env foundation/wire client/connection
  TEST_LIBS witan_fake_etcd
  TEST_DEPS foundation/env/testing)
