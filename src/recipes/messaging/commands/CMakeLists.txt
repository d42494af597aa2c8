witan_part(SOURCES group_commands.cc)
