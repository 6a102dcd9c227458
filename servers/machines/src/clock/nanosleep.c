/* libfaketime 0.9.10 shifts the deadline of a sleep on the monotonic clock even when it leaves that
   clock alone, so Python's time.sleep fails with EINVAL. Preloaded first, this restores the call. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_nanosleep(clockid_t clock, int flags, const struct timespec *time, struct timespec *left) {
  if (clock == CLOCK_MONOTONIC) {
    return syscall(SYS_clock_nanosleep, clock, flags, time, left) == 0 ? 0 : errno;
  }
  __typeof__(clock_nanosleep) *next = dlsym(RTLD_NEXT, "clock_nanosleep");
  return next(clock, flags, time, left);
}
