# Google Benchmark programs. The Python scripts in this folder compare Witan with other servers.
witan_bench(NAME grpc_bench SOURCES grpc_bench.cc DEPS wire)
witan_bench(NAME store_bench SOURCES store_bench.cc DEPS store)
witan_bench(NAME wal_bench SOURCES wal_bench.cc DEPS wal os)
witan_bench(NAME coding_bench SOURCES coding_bench.cc DEPS base)
# The load of library.py
witan_bench(NAME library_load SOURCES library_load.cc DEPS library client os)
foreach(part configuration messaging registry tasks)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${part}_load.cc)
    witan_bench(NAME ${part}_load SOURCES ${part}_load.cc DEPS library client os)
  endif()
endforeach()
