witan_part(SOURCES routes.cc HEADERS failure.h seat.h)
