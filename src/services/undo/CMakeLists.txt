witan_module(
  NAME services/undo
  SOURCES changes.cc key_state.cc messages.cc planner.cc recipes.cc run.cc
  HEADERS changes.h key_state.h messages.h planner.h recipes.h run.h
  TESTS planner_test.cc
  DEPS foundation/base foundation/wire core/auth core/store core/serving services/discovery)
