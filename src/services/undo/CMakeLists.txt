witan_module(
  NAME services/undo
  SOURCES ancestry.cc changes.cc counters.cc forecast.cc key_state.cc messages.cc page_order.cc parents.cc planner.cc
          recipes.cc run.cc
  HEADERS ancestry.h changes.h counters.h forecast.h key_state.h messages.h page_order.h parents.h planner.h recipes.h
          run.h
  TESTS planner_test.cc
  DEPS foundation/base foundation/wire core/auth core/store core/serving services/discovery)
