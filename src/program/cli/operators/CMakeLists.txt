witan_part(SOURCES agent_commands.cc member_commands.cc snapshot_commands.cc watch.cc watch_command.cc watch_handler.cc
                   watch_query.cc watch_runner.cc
           HEADERS actions.h watch.h watch_handler.h watch_query.h watch_runner.h
           TESTS watch_test.cc
           DEPS api/consul)
