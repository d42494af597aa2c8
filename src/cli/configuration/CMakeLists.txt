witan_part(
  SOURCES commands.cc follow.cc inspect.cc push.cc
  HEADERS commands.h)
