witan_part(
  SOURCES balancer.cc exchanges.cc moves.cc planner.cc primary_choice.cc quotas.cc replica_choice.cc
  HEADERS balancer.h exchanges.h moves.h planner.h primary_choice.h quotas.h replica_choice.h assignment.h
          testing/reference_plan.h
  TESTS planner_test.cc)
