witan_part(SOURCES backup_commands.cc backup_file.cc calls.cc contents.cc members.cc part_file.cc progress.cc
           HEADERS backup_file.h calls.h contents.h part_file.h progress.h
           DEPS client/connection core/store api/etcd program/migrate/etcd)
