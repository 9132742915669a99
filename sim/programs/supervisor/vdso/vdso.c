// The vDSO that programs get in place of the kernel's. It reads simulated time without stopping the thread.

#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>

#include "../processor/bare.h"
#include "clock.h"

#define PAGE ((volatile struct ClockPage *)(vdsoAddress + clockPageOffset))

static const long second = 1000000000;
static const long readingNs = 100;
/** A prime, since frames are aligned. */
static const int depthBits = 61;

static long readClock(int isWall) {
  PAGE->depths |= 1UL << (unsigned long)__builtin_frame_address(0) % depthBits;
  if (++PAGE->readings > clockReadingsMax) call2(SYS_sched_yield, PAGE->depths, 0);
  // A thread that was held between a load and a store would turn the clock back for the whole container.
  long now = __atomic_add_fetch(&PAGE->now, readingNs, __ATOMIC_RELAXED);
  return now + (isWall ? PAGE->wallOffset : PAGE->monotonicOffset);
}

int VDSO(clock_gettime)(int id, struct timespec *out) {
  int isWall = id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE;
  int isMonotonic = id == CLOCK_MONOTONIC || id == CLOCK_MONOTONIC_COARSE || id == CLOCK_MONOTONIC_RAW;
  if (!isWall && !isMonotonic) return call2(SYS_clock_gettime, id, out);
  long time = readClock(isWall);
  *out = (struct timespec){time / second, time % second};
  return 0;
}

int VDSO(gettimeofday)(struct timeval *out, struct timezone *zone) {
  long time = readClock(1);
  if (out) *out = (struct timeval){time / second, time % second / 1000};
  if (zone) *zone = (struct timezone){0, 0};
  return 0;
}

long VDSO(time)(long *out) {
  long seconds = readClock(1) / second;
  if (out) *out = seconds;
  return seconds;
}

int VDSO(getcpu)(unsigned *cpu, unsigned *node) {
  if (cpu) *cpu = 0;
  if (node) *node = 0;
  return 0;
}
