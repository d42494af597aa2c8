witan_part(
  SOURCES change.cc commands.cc confirm_holders.cc
          data_text.cc drain.cc holders.cc join.cc show.cc spec.cc status_json.cc status_text.cc
          versions.cc weights.cc
  HEADERS actions.h data_text.h spec.h status_json.h status_text.h
  TESTS status_text_test.cc)
