// Doubles a batch of work until the clock says that it takes a millisecond. With an argument, the work is a hash.

#include <stdio.h>
#include <time.h>

#ifdef __aarch64__
#define PAUSE() __asm__ volatile("yield")
#else
#define PAUSE() __builtin_ia32_pause()
#endif

static long nanoseconds(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec * 1000000000 + time.tv_nsec;
}

static void idle(long laps) {
  while (laps-- > 0) PAUSE();
}

static void hash(long laps) {
  volatile unsigned long state[16] = {1};
  while (laps-- > 0) {
    for (int at = 0; at < 16; at++) state[at] = state[(at + 15) % 16] * 6364136223846793005 + laps;
  }
}

int main(int count, char **arguments) {
  (void)arguments;
  for (long laps = 1;; laps *= 2) {
    long start = nanoseconds();
    (count > 1 ? hash : idle)(laps);
    if (nanoseconds() - start < 1000000) continue;
    printf("%ld laps\n", laps);
    return 0;
  }
}
