witan_part(HEADERS moves.h planner.h)
