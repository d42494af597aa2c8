witan_part(
  SOURCES admin.cc conversions.cc data_status.cc data_transition.cc caller_executor.cc gate.cc holder_set.cc
          participant.cc partition_tasks.cc sample_transition.cc
          requests.cc route_table.cc router.cc survey.cc transition_threads.cc waits.cc
          data_versions.cc extensions.cc placement_weights.cc
  HEADERS conversions.h data_status.h data_transition.h caller_executor.h gate.h participant_state.h route_table.h
          partition_tasks.h survey.h
          transition_threads.h extensions.h
  TESTS placement_test.cc
  DEPS recipes/placement)
