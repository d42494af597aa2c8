witan_part(SOURCES mirror_command.cc mirror_report.cc HEADERS mirror_report.h DEPS recipes/mirror core/serving)
