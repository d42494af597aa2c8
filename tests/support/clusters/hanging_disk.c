// hanging_disk PROGRAM [ARGUMENT...]: runs a program whose syncs wait while its working folder has the file
// "disk-hangs". Each sync that has to wait appends a byte to that file.
//
// A filter of seccomp reports the syncs to a child process. LD_PRELOAD would miss the system calls of Go programs, and
// ptrace would slow all other calls. The program keeps the process id, so signals reach it.
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <signal.h>
#include <stddef.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#define SWITCH "disk-hangs"
enum { kMostWaiting = 4096, kPollMs = 20 };

static int report_syncs(void) {
  struct sock_filter steps[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 2, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 1, 0),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
  };
  struct sock_fprog filter = {sizeof steps / sizeof *steps, steps};
  // As with a real disk, only a fatal signal ends the wait. That flag needs Linux 5.19.
  const unsigned flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;
  if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0) err(1, "prctl");
  const int listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &filter);
  if (listener < 0) err(1, "seccomp");
  return listener;
}

static void serve(int listener) {
  static __u64 waiting[kMostWaiting];
  for (int count = 0;;) {
    struct pollfd ready = {listener, count < kMostWaiting ? POLLIN : 0, 0};
    struct seccomp_notif call = {0};
    const int is_ready = poll(&ready, 1, count ? kPollMs : -1) > 0;
    const int is_new = is_ready && ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) == 0;
    if (is_new) waiting[count++] = call.id;
    const int file = open(SWITCH, O_WRONLY | O_APPEND);
    if (file >= 0) {
      if (is_new && write(file, ".", 1) != 1) err(1, SWITCH);
      close(file);
      continue;
    }
    while (count > 0) {
      struct seccomp_notif_resp answer = {.id = waiting[--count], .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
      ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &answer);  // fails only if the caller no longer waits
    }
  }
}

int main(int count, char** words) {
  if (count < 2) errx(2, "usage: hanging_disk PROGRAM [ARGUMENT...]");
  const int listener = report_syncs();
  const pid_t program = getpid(), child = fork();
  if (child < 0) err(1, "fork");
  if (child == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() == program) serve(listener);
    return 0;
  }
  close(listener);
  execvp(words[1], words + 1);
  err(1, "%s", words[1]);
}
