witan_part(
  SOURCES balancer.cc exchanges.cc moves.cc planner.cc primary_choice.cc quotas.cc replica_choice.cc
          leveller.cc packing.cc weighted_planner.cc weighted_primaries.cc
  HEADERS balancer.h exchanges.h moves.h planner.h primary_choice.h quotas.h replica_choice.h assignment.h
          testing/reference_plan.h leveller.h packing.h weighted_planner.h weighted_primaries.h
  TESTS planner_test.cc weighted_planner_test.cc)
