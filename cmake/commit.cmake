# A script that every build runs: writes the constants of src/program/server/version.h to OUTPUT, unless they are
# unchanged.
# SOURCE is the root of the project, VERSION its version.

set(commit "")
if(EXISTS "${SOURCE}/.git") # otherwise git would report a repository that contains the sources
  execute_process(COMMAND git -c "safe.directory=*" rev-parse --short=7 HEAD WORKING_DIRECTORY "${SOURCE}"
                  OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
endif()
if(commit STREQUAL "")
  set(commit unknown)
endif()
file(CONFIGURE OUTPUT "${OUTPUT}" CONTENT "namespace witan::server {
extern const char* const kVersion = \"${VERSION}\";
extern const char* const kCommit = \"${commit}\";
}
")
