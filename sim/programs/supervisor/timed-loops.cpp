// See timed-loops.h.
#include "timed-loops.h"

#include <sys/wait.h>

#include <bit>

#include "instructions.h"
#include "tracer.h"
#include "watchdog.h"

/** A loop is timed if this many instructions hold only that many readings. Go reads two clocks at a time. */
constexpr int sampledInstructions = 40'000;
constexpr long sampledReadingsMax = 4;
/** The first yield after a system call comes early, since each reading of a timed loop may cost much real time. */
constexpr long readingsBeforeSample = 100;
/** A loop reads the clock at this many depths of its stack, unless a garbage collector runs in between. */
constexpr int loopDepthsMax = 3;
/** After this many yields in a row, a thread is sampled whatever its stack does. */
constexpr int yieldsOfAnyLoop = 16;
constexpr Nanoseconds timedReadingTime = millisecond;
/** This bounds what a loop loses if it doesn't wait for the clock after all. */
constexpr Nanoseconds timedLoopTimeMax = second;

static bool isInTimedLoop(const Thread &thread) { return now() < thread.timedLoop.endsAt; }

Nanoseconds pauseOfTimedLoop(Thread &thread) {
  bool isFromClock = thread.registers.rip - vdsoAddress < clockPageOffset;
  if (!isFromClock) return 0;
  if (isInTimedLoop(thread)) return timedReadingTime;
  // A runtime that times its own work, as V8 does for each function that it compiles, reads the clock from all over.
  bool isLoop =
      std::popcount(thread.registers.rdi) <= loopDepthsMax || ++thread.timedLoop.yieldsInRow >= yieldsOfAnyLoop;
  if (!isLoop) return 0;
  // Stepping is slow, so a thread whose readings have been close together is sampled ever more rarely.
  thread.timedLoop.isSampleDue = std::has_single_bit(++thread.timedLoop.yields);
  return 0;
}

void noteCallInTimedLoop(Thread &thread) {
  long call = thread.registers.orig_rax;
  // Runtimes make these on their own, as when Go preempts the loop.
  if (call == SYS_sched_yield || call == SYS_rt_sigreturn || call == SYS_futex) return;
  thread.timedLoop.endsAt = 0;
  thread.timedLoop.yieldsInRow = 0;
}

/** A fault ends the sample. The thread meets it again when it runs on. */
static bool readsClockRarely(Thread &thread) {
  for (int count = 0; count < sampledInstructions; count++) {
    if (clockPage->readings > sampledReadingsMax || !canStep(thread)) return false;
    noteProgress();
    int status = step(thread, PTRACE_SINGLESTEP);
    // The watchdog's interrupt may be left over from before the yield.
    if (status >> 8 == (PTRACE_EVENT_STOP << 8 | SIGTRAP)) status = step(thread, PTRACE_SINGLESTEP);
    if (status >> 8 != SIGTRAP) return false;
  }
  return true;
}

static void sample(Thread &thread) {
  // Other signals wait until afterwards. A fault must not be blocked, or Linux would reset its handler.
  SignalSet faults = 0;
  for (int number : {SIGTRAP, SIGSEGV, SIGBUS, SIGFPE, SIGILL}) faults |= signalBit(number);
  SignalSet blocked = blockedSignals(thread);
  setBlockedSignals(thread, ~faults);
  bool isTimed = readsClockRarely(thread);
  setBlockedSignals(thread, blocked);
  if (isTimed) thread.timedLoop = {.endsAt = now() + timedLoopTimeMax};
}

void resumeTimedLoop(Thread &thread) {
  if (std::exchange(thread.timedLoop.isSampleDue, false)) sample(thread);
  // Readings from just before a loop may have hidden it at the first yield, so the second then comes early too.
  bool yieldsEarly = thread.yields == 0 || (thread.yields == 1 && thread.timedLoop.yieldsInRow == 1);
  // The vDSO yields once its count exceeds the maximum, so a head start makes it yield sooner.
  if (isInTimedLoop(thread)) clockPage->readings = clockReadingsMax;
  else if (yieldsEarly) clockPage->readings = clockReadingsMax - readingsBeforeSample;
}
