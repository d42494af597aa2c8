witan_part(SOURCES routes.cc)
