witan_part(SOURCES backlog.cc change.cc commands.cc details.cc schedule.cc show.cc submit_file.cc work.cc
           HEADERS actions.h)
