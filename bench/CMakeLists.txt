# Google Benchmark programs. The Python scripts in this folder compare Witan with other servers.
witan_bench(NAME grpc_bench SOURCES grpc_bench.cc DEPS foundation/wire)
witan_bench(NAME store_bench SOURCES store_bench.cc DEPS core/store)
witan_bench(NAME wal_bench SOURCES wal_bench.cc DEPS core/wal foundation/os)
witan_bench(NAME coding_bench SOURCES coding_bench.cc DEPS foundation/base)
# The floor and the ZooKeeper client of etcd.py
witan_bench(NAME floor_server SOURCES floor_server.cc raw_socket.h DEPS foundation/base)
witan_bench(NAME zookeeper_load SOURCES zookeeper_load.cc raw_socket.h DEPS foundation/base)
# The clients of crowd.py
witan_bench(NAME crowd_load SOURCES crowd_load.cc raw_socket.h DEPS foundation/proto foundation/wire)
# The driver of placement.py
witan_bench(NAME placement_load SOURCES placement_load.cc DEPS client/library client/connection foundation/os)
# The loads of library.py
witan_bench(NAME library_load SOURCES library_load.cc DEPS client/library client/connection foundation/os)
witan_bench(NAME configuration_load SOURCES configuration_load.cc DEPS client/library client/connection foundation/os)
witan_bench(NAME messaging_load SOURCES messaging_load.cc DEPS client/library client/connection foundation/os)
witan_bench(NAME registry_load SOURCES registry_load.cc DEPS client/library client/connection foundation/os)
witan_bench(NAME tasks_load SOURCES tasks_load.cc DEPS client/library client/connection foundation/os)
# The library's clients of `failover.py --lasting`
witan_bench(NAME lasting_load SOURCES lasting_load.cc DEPS client/library foundation/base)
# The client agents of registry.py
witan_bench(NAME agents_load SOURCES agents_load.cc DEPS api/agent foundation/env/testing foundation/os)
# The planner of `./dev bench placement`
witan_bench(NAME planner_load SOURCES planner_load.cc DEPS recipes/placement)

# The comparison of _messaging.py. No other target depends on it, so only `./dev bench` and `./dev lint` need grpc++.
set(messages "${PROJECT_SOURCE_DIR}/src/recipes/messaging")
add_custom_command(
  OUTPUT messaging.pb.cc messaging.pb.h messaging.grpc.pb.cc messaging.grpc.pb.h
  COMMAND protobuf::protoc "--proto_path=${messages}" --cpp_out=. --grpc_out=.
          --plugin=protoc-gen-grpc=/usr/bin/grpc_cpp_plugin "${messages}/messaging.proto"
  DEPENDS "${messages}/messaging.proto")
add_executable(grpc_echo EXCLUDE_FROM_ALL grpc_echo.cc messaging.pb.cc messaging.grpc.pb.cc)
target_compile_definitions(grpc_echo PRIVATE NDEBUG)
target_compile_options(grpc_echo PRIVATE -Wno-cpp) # Debian's Abseil includes <ciso646>, which has a #warning
target_include_directories(grpc_echo SYSTEM PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")
target_link_libraries(grpc_echo PRIVATE grpc++ grpc gpr protobuf::libprotobuf absl::synchronization)
