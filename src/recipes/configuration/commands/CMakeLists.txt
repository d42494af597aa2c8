witan_part(
  SOURCES commands.cc follow.cc hooks.cc inspect.cc push.cc unasked_users.cc
  HEADERS commands.h hooks.h unasked_users.h)
