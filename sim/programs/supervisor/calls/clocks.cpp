// See clocks.h.
#include "clocks.h"

#include <sys/resource.h>
#include <sys/time.h>
#include <sys/times.h>
#include <sys/timex.h>

#include "../timed-loops.h"

/** A thread that does nothing but yield waits longer each time. */
constexpr Nanoseconds yieldPauseStep = 10 * microsecond;
constexpr int yieldStepsMax = 100;

Nanoseconds toNanoseconds(timespec time) {
  if (time.tv_nsec < 0 || time.tv_nsec >= second) fail(EINVAL);
  if (time.tv_sec >= never / second) return never;
  return std::max(time.tv_sec, -never / second) * second + time.tv_nsec;
}

Nanoseconds fromTimeval(timeval time) {
  if (time.tv_sec < 0 || time.tv_usec < 0 || time.tv_usec > INT_MAX) fail(EINVAL);
  return std::min(never, toNanoseconds({time.tv_sec, 0}) + time.tv_usec * microsecond);
}

timespec toTimespec(Nanoseconds time) {
  long fraction = (time % second + second) % second;
  return {(time - fraction) / second, fraction};
}

timeval toTimeval(Nanoseconds time) { return {time / second, time % second / microsecond}; }

Nanoseconds loadTimeout(const Thread &thread, Address from) {
  Nanoseconds timeout = from ? toNanoseconds(load<timespec>(thread, from)) : never;
  if (timeout < 0) fail(EINVAL);
  return timeout;
}

Nanoseconds fromMilliseconds(int timeout) { return timeout < 0 ? never : timeout * millisecond; }

bool isCpuClock(clockid_t clock) {
  return clock < 0 || clock == CLOCK_PROCESS_CPUTIME_ID || clock == CLOCK_THREAD_CPUTIME_ID;
}

static Nanoseconds readCpuClock(clockid_t clock, const Thread *thread) {
  // A negative clock holds the inverted id of its owner, above three bits for its kind.
  constexpr int threadBit = 4;
  int ownerId = clock < 0 ? ~(clock >> 3) : 0;
  const Thread *owner = ownerId == 0 ? thread : findThread(ownerId);
  if (!owner) fail(EINVAL);
  bool isOfThread = clock == CLOCK_THREAD_CPUTIME_ID || (clock < 0 && (clock & threadBit));
  return isOfThread ? owner->cpuTime : owner->process->cpuTime;
}

Nanoseconds readClock(clockid_t clock, const Thread *thread) {
  if (isCpuClock(clock)) return readCpuClock(clock, thread);
  switch (clock) {
    case CLOCK_REALTIME:
    case CLOCK_REALTIME_COARSE:
    case CLOCK_TAI: return wallTime();
    case CLOCK_MONOTONIC:
    case CLOCK_MONOTONIC_COARSE:
    case CLOCK_MONOTONIC_RAW:
    case CLOCK_BOOTTIME: return uptime();
    default: fail(EINVAL);
  }
}

long getClockTime(Thread &thread, clockid_t clock, Address to) {
  store(thread, to, toTimespec(readClock(clock, &thread)));
  return 0;
}

long getClockResolution(Thread &thread, clockid_t clock, Address to) {
  readClock(clock, &thread);
  storeIfWanted(thread, to, toTimespec(1));
  return 0;
}

long getTimeOfDay(Thread &thread, Address to, Address zone) {
  storeIfWanted(thread, to, toTimeval(wallTime()));
  storeIfWanted<struct timezone>(thread, zone, {});
  return 0;
}

long getSeconds(Thread &thread, Address to) {
  storeIfWanted(thread, to, wallTime() / second);
  return wallTime() / second;
}

long getProcessTimes(Thread &thread, Address to) {
  storeIfWanted(thread, to, tms{thread.process->cpuTime / clockTick, 0, 0, 0});
  return uptime() / clockTick;
}

long getUsage(Thread &thread, int who, Address to) {
  rusage usage{};
  if (who == RUSAGE_SELF) usage.ru_utime = toTimeval(thread.process->cpuTime);
  else if (who == RUSAGE_THREAD) usage.ru_utime = toTimeval(thread.cpuTime);
  else if (who != RUSAGE_CHILDREN) return -EINVAL;
  store(thread, to, usage);
  return 0;
}

long getClockDiscipline(Thread &thread, Address at) {
  if (load<timex>(thread, at).modes != 0) return -EPERM;
  auto state = fromBytes<timex>(string(sizeof(timex), 0));
  state.time = toTimeval(wallTime());
  state.tick = clockTick / microsecond;
  store(thread, at, state);
  return TIME_OK;
}

long sleepOnClock(Thread &thread, clockid_t clock, int flags, Address time, Address remainder) {
  if (!time) return -EFAULT;
  bool isAbsolute = flags & TIMER_ABSTIME;
  Nanoseconds start = readClock(clock);
  Nanoseconds given = thread.attempt.deadline ? 0 : loadTimeout(thread, time);
  if (hasTimedOut(thread, isAbsolute ? given - start : given)) return 0;
  long result = park(thread);
  if (result != parked && !isAbsolute) storeIfWanted(thread, remainder, toTimespec(timeLeft(thread)));
  return result;
}

long yieldCpu(Thread &thread) {
  if (thread.attempt.retries > 0) return 0;
  thread.yields = std::min(thread.yields + 1, yieldStepsMax);
  Nanoseconds pause = std::max(thread.yields * yieldPauseStep, pauseOfTimedLoop(thread));
  spendCpu(thread, pause);
  thread.wait.until = now() + pause;
  return parked;
}
