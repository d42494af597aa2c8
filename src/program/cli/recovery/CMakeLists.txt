witan_part(SOURCES archiver_report.cc
                   archive_command.cc archive_reading.cc history_command.cc moment.cc undo_command.cc undo_hint.cc backup_place.cc
                   backup_queries.cc backup_source.cc
           HEADERS archiver_report.h
                   archive_reading.h moment.h undo_hint.h backup_place.h backup_flags.h backup_queries.h backup_source.h
           DEPS services/undo program/archive program/buckets
           LIBS absl::time)
