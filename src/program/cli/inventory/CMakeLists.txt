witan_part(SOURCES key_scan.cc list_commands.cc session_commands.cc
           HEADERS key_scan.h
           DEPS client/connection services/discovery services/inventory)
