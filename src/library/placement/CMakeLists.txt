witan_part(
  SOURCES admin.cc conversions.cc desk.cc gate.cc participant.cc requests.cc route_table.cc router.cc survey.cc
          transition_threads.cc waits.cc
  HEADERS conversions.h desk.h gate.h participant_state.h route_table.h survey.h transition_threads.h
  TESTS placement_test.cc
  DEPS placement)
