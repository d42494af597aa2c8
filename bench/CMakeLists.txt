# Google Benchmark programs. The Python scripts in this folder compare Witan with other servers.
witan_bench(NAME grpc_bench SOURCES grpc_bench.cc DEPS wire)
witan_bench(NAME store_bench SOURCES store_bench.cc DEPS store)
witan_bench(NAME wal_bench SOURCES wal_bench.cc DEPS wal os)
witan_bench(NAME coding_bench SOURCES coding_bench.cc DEPS base)
# The loads of library.py
witan_bench(NAME library_load SOURCES library_load.cc DEPS library client os)
witan_bench(NAME configuration_load SOURCES configuration_load.cc DEPS library client os)
witan_bench(NAME messaging_load SOURCES messaging_load.cc DEPS library client os)
witan_bench(NAME registry_load SOURCES registry_load.cc DEPS library client os)
witan_bench(NAME tasks_load SOURCES tasks_load.cc DEPS library client os)
