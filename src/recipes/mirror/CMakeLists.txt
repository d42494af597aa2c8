witan_module(
  NAME recipes/mirror
  SOURCES changes.cc checkpoint.cc clusters.cc comparison.cc copier.cc demotion.cc inspection.cc mirror.cc verification.cc
          cautions.cc copies.cc flows.cc judgement.cc loop_detector.cc promotion.cc rehearsal.cc
          audit.cc authorship.cc conflicts.cc inquiry.cc room.cc
  HEADERS changes.h checkpoint.h clusters.h comparison.h copier.h demotion.h inspection.h mirror.h verification.h
          cautions.h copies.h flows.h judgement.h loop_detector.h promotion.h rehearsal.h
          audit.h authorship.h conflicts.h inquiry.h room.h
  TESTS changes_test.cc judgement_test.cc mirror_test.cc
  DEPS foundation/base foundation/env foundation/wire client/connection
  TEST_LIBS witan_fake_etcd
  TEST_DEPS foundation/env/testing)
