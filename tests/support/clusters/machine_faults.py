"""A library for LD_PRELOAD that gives one process a slow disk or a wrong clock."""

import library_package

# Delays each sync while the file SLOW_DISK exists, and puts the wall clock CLOCK_AHEAD seconds ahead. A question for
# the free space waits while the file HANGING_STATVFS exists. The sync of a directory fails with the errno
# DIRECTORY_SYNC_ERROR.
FAULTS = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int fdatasync(int file) {
  if (getenv("SLOW_DISK") && access(getenv("SLOW_DISK"), F_OK) == 0) usleep(120000);
  const int result = syscall(SYS_fdatasync, file);
  if (result != 0 && errno == EBADF) abort();  // another thread has closed the file during the delay
  return result;
}
int fsync(int file) {
  struct stat status;
  if (!getenv("DIRECTORY_SYNC_ERROR") || fstat(file, &status) != 0 || !S_ISDIR(status.st_mode))
    return syscall(SYS_fsync, file);
  errno = atoi(getenv("DIRECTORY_SYNC_ERROR"));
  return -1;
}
int statvfs(const char* path, void* result) {
  while (getenv("HANGING_STATVFS") && access(getenv("HANGING_STATVFS"), F_OK) == 0) usleep(20000);
  return ((int (*)(const char*, void*))dlsym(RTLD_NEXT, "statvfs"))(path, result);
}
int clock_gettime(clockid_t clock, struct timespec* time) {
  const int result = syscall(SYS_clock_gettime, clock, time);
  if (clock == CLOCK_REALTIME && getenv("CLOCK_AHEAD")) time->tv_sec += atoi(getenv("CLOCK_AHEAD"));
  return result;
}
"""


def library_in(folder):
    library = folder / "faults.so"
    library_package.run("gcc", "-shared", "-fPIC", "-x", "c", "-", "-o", library, input=FAULTS)
    return str(library)
