witan_part(
  SOURCES descendants.cc executable.cc process_tree.cc watchdog.cc job.cc
  HEADERS descendants.h executable.h lifeline.h messages.h process_tree.h watchdog.h job.h
  TESTS process_tree_test.cc job_test.cc
  LIBS absl::strings)
