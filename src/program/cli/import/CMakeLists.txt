witan_part(SOURCES consul_entries.cc consul_kinds.cc consul_records.cc import_consul.cc consul_sight.cc
           HEADERS consul_copy.h consul_kinds.h import_consul.h consul_sight.h
           DEPS api/consul)
