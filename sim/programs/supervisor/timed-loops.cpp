// See timed-loops.h.
#include "timed-loops.h"

#include <bit>

#include "code/breakpoints.h"
#include "instructions.h"
#include "tracer.h"
#include "watchdog.h"

/** A loop is timed if this many instructions hold only that many readings. Go reads two clocks at a time. */
constexpr int sampledInstructions = 40'000;
constexpr long sampledReadingsMax = 4;
constexpr int pairInstructionsMax = 200;
constexpr int lapInstructionsMin = sampledInstructions / (sampledReadingsMax + 1);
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
  bool isFromClock = thread.registers.instruction() - vdsoAddress < clockPageOffset;
  if (!isFromClock) return 0;
  if (isInTimedLoop(thread)) return timedReadingTime;
  // A runtime that times its own work, as V8 does for each function that it compiles, reads the clock from all over.
  bool isLoop = std::popcount<uint64_t>(argumentsOf(thread)[0]) <= loopDepthsMax ||
                ++thread.timedLoop.yieldsInRow >= yieldsOfAnyLoop;
  if (!isLoop) return 0;
  if (thread.process->hasShortLoops && thread.yields < 2) return 0;
  // Stepping is slow, so a thread whose readings have been close together is sampled ever more rarely.
  thread.timedLoop.isSampleDue = std::has_single_bit(++thread.timedLoop.yields);
  return 0;
}

void noteCallInTimedLoop(Thread &thread) {
  long call = thread.registers.call;
  // Runtimes make these on their own, as when Go preempts the loop.
  if (call == SYS_sched_yield || call == SYS_rt_sigreturn || call == SYS_futex) return;
  thread.timedLoop.endsAt = 0;
  thread.timedLoop.yieldsInRow = 0;
}

/** Stepping is slow, so it gives up at the first short lap. Most runtimes have such loops in each start. */
static bool readsClockRarely(Thread &thread) {
  Stepping stepping(thread);
  int lastReadingAt = 0;
  for (int count = 0; count < sampledInstructions; count++) {
    long readings = clockPage->readings;
    noteProgress();
    skipBreakpoint(thread);
    if (!stepping.step() || clockPage->readings > sampledReadingsMax) return false;
    if (clockPage->readings == readings) continue;
    int lap = count - std::exchange(lastReadingAt, count);
    if (lap > pairInstructionsMax && lap < lapInstructionsMin) return false;
  }
  return true;
}

void resumeTimedLoop(Thread &thread) {
  if (std::exchange(thread.timedLoop.isSampleDue, false)) {
    if (readsClockRarely(thread)) thread.timedLoop = {.endsAt = now() + timedLoopTimeMax};
    else thread.process->hasShortLoops = true;
  }
  // Readings from just before a loop may have hidden it at the first yield, so the second then comes early too.
  bool yieldsEarly = thread.yields == 0 || (thread.yields == 1 && thread.timedLoop.yieldsInRow == 1);
  // The vDSO yields once its count exceeds the maximum, so a head start makes it yield sooner.
  if (isInTimedLoop(thread)) clockPage->readings = clockReadingsMax;
  else if (yieldsEarly) clockPage->readings = clockReadingsMax - readingsBeforeSample;
}
