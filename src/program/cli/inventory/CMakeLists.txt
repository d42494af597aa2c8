witan_part(SOURCES key_scan.cc list_commands.cc recipe_reader.cc registry_copy.cc session_commands.cc
           HEADERS key_scan.h recipe_reader.h registry_copy.h
           DEPS client/connection services/discovery services/inventory)
