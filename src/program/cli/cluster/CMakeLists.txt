witan_part(SOURCES backup_commands.cc backup_file.cc calls.cc contents.cc members.cc progress.cc quotas.cc can_stop.cc
                   member_files.cc new_backup.cc
           HEADERS backup_file.h calls.h contents.h progress.h can_stop.h member_files.h new_backup.h
           DEPS client/connection core/store api/etcd program/migrate/etcd program/migrate/zookeeper core/node)
