witan_module(
  NAME services/undo
  SOURCES changes.cc forecast.cc key_state.cc messages.cc page_order.cc parents.cc planner.cc recipes.cc run.cc
  HEADERS changes.h forecast.h key_state.h messages.h page_order.h parents.h planner.h recipes.h run.h
  TESTS planner_test.cc
  DEPS foundation/base foundation/wire core/auth core/store core/serving services/discovery)
