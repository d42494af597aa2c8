witan_part(
  SOURCES mirror_command.cc mirror_conflicts.cc mirror_process.cc mirror_report.cc
  HEADERS mirror_conflicts.h mirror_process.h mirror_report.h
  DEPS recipes/mirror core/serving)
