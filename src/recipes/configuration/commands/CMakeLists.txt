witan_part(
  SOURCES commands.cc follow.cc hooks.cc inspect.cc push.cc
  HEADERS commands.h hooks.h)
