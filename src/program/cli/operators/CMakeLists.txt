witan_part(SOURCES agent_commands.cc member_commands.cc snapshot_commands.cc watch_command.cc
           HEADERS actions.h
           DEPS api/consul services/watches)
