witan_part(SOURCES archive_command.cc archive_reading.cc history_command.cc moment.cc undo_command.cc
           HEADERS archive_reading.h moment.h
           DEPS services/undo program/archive
           LIBS absl::time)
