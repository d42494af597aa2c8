witan_part(SOURCES change.cc commands.cc show.cc work.cc HEADERS actions.h)
