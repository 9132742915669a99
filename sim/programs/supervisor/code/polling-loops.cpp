// See polling-loops.h.
#include "polling-loops.h"

#include <bit>

#include "../instructions.h"
#include "../program-memory.h"
#include "../setup.h"
#include "../tracer.h"

/**
 * Of the watchdog, before a loop without a clock is sampled. Many computations look like a poll, such as a garbage
 * collector's, but end by then. Each mistake makes the run begin twice more.
 */
constexpr unsigned interruptsBeforeSample = 4;
constexpr int sampledSteps = 6000;
constexpr int lapsInSampleMin = 3;
/** Of the registers and the top of the stack. A hash or a cipher changes more. */
constexpr int changedBytesMax = 24;
constexpr size_t comparedStackBytes = 512;

/** A computation that is merely timed reads the clock once before it. A calibration does so after each batch. */
constexpr long calibrationReadingsMin = 3;

constexpr int lapsPerTurn = 100;
/** After a second of polling. Each lap costs much real time. */
constexpr int lapsPerLateTurn = 10;
/** Each pause adds an eighth to the time that the thread has polled. */
constexpr int pauseDivisor = 8;
constexpr Nanoseconds pollPauseMin = 100 * microsecond;
constexpr Nanoseconds pollPauseMax = 250 * millisecond;
constexpr Nanoseconds pollPatience = 60 * second;
/** A poll is over once the thread has stayed away for as long as it has polled, and this much longer. */
constexpr Nanoseconds pollGapMin = 50 * millisecond;

/** Since the running thread began to run. */
static struct {
  unsigned interrupts = 0;
  Address suspect = 0;
  int laps = 0;
  long readingsBefore = 0;
} polling;

void resetPolling() { polling = {}; }
void noteClockReadings() { polling.readingsBefore = clockPage->readings; }

static long clockReadings() { return clockPage->readings - polling.readingsBefore; }

/** It is greater for a caller than for the function that it calls: the stack pointer, and then the returns so far. */
using FrameLevel = std::pair<Address, int>;

/** How often each instruction ran, and the highest level there. */
struct Visits {
  int count = 0;
  FrameLevel level;
};

/** The lowest instruction in the outermost function of the loop, so the same one wherever the sample begins. */
static Address sampleLoop(Thread &thread, Stepping &stepping) {
  std::map<Address, Visits> visits;
  int returns = 0;
  for (int count = 0; count < sampledSteps; count++) {
    auto registers = registersOf(thread);
    Visits &own = visits[registers.instruction()];
    own = {own.count + 1, std::max(own.level, {registers.stack(), returns})};
    returns -= callDepthChange(thread, registers);
    if (!stepping.step()) return 0;
  }
  Address outermost = 0;
  FrameLevel level;
  for (const auto &[address, own] : visits) {
    if (own.count < lapsInSampleMin || own.level <= level) continue;
    outermost = address;
    level = own.level;
  }
  return outermost;
}

/** Steps to the instruction, and returns the thread's state there. It is empty if the thread doesn't get there. */
static string stateAtNextLap(Thread &thread, Stepping &stepping, Address goal) {
  for (int count = 0; count < sampledSteps && stepping.step(); count++) {
    auto registers = registersOf(thread);
    if (registers.instruction() != goal) continue;
    string stack(comparedStackBytes, 0);
    tryLoad(thread, registers.stack(), stack.data(), stack.size());
    return computationState(thread, registers, RegisterSet::Usual) + stack;
  }
  return "";
}

static bool changesLittle(Thread &thread, Stepping &stepping, Address goal) {
  string before = stateAtNextLap(thread, stepping, goal);
  string after = stateAtNextLap(thread, stepping, goal);
  if (before.empty() || after.empty()) return false;
  int changed = 0;
  for (size_t at = 0; at < before.size(); at++) changed += before[at] != after[at];
  return changed <= changedBytesMax;
}

void lookForPolling(Thread &thread) {
  bool isTimed = clockReadings() >= calibrationReadingsMin;
  // Stepping is slow, so a long computation is sampled ever more rarely.
  if (!(isTimed || canPoll(*thread.process)) || !std::has_single_bit(++polling.interrupts)) return;
  if (!isTimed && polling.interrupts < interruptsBeforeSample) return;
  Stepping stepping(thread);
  Address found = sampleLoop(thread, stepping);
  if (std::exchange(polling.suspect, found) != found || !found || !changesLittle(thread, stepping, found)) return;
  if (auto place = placeAt(*thread.process, found)) kernel::ask({"polls", place->path, place->offset, isTimed});
}

void lookForCalibration(Thread &thread) {
  long call = thread.registers.call;
  bool hasAskedForTime = call == SYS_clock_gettime || call == SYS_getrusage || call == SYS_times;
  if (clockReadings() == 0 && !hasAskedForTime) return;
  Stepping stepping(thread);
  Address found = sampleLoop(thread, stepping);
  if (!found) return;
  if (auto place = placeAt(*thread.process, found)) kernel::ask({"polls", place->path, place->offset, true});
}

static Nanoseconds lengthIfOngoing(const PollingTime &poll) {
  return now() - poll.until < poll.length + pollGapMin ? poll.length : 0;
}

/** Runtimes make these calls on their own in the middle of a computation, as when Python hands over its lock. */
void noteCallInPoll(Thread &thread) {
  if (thread.registers.call != SYS_futex && thread.registers.call != SYS_sched_yield) thread.poll = {};
}

void noteSignalInPoll(Thread &thread) {
  if (lengthIfOngoing(thread.poll) > lengthIfOngoing(thread.process->interruptedPoll))
    thread.process->interruptedPoll = thread.poll;
}

bool isPollingPlace(const CodePlace &place) { return std::ranges::count(setup.pollingPlaces, place) > 0; }

bool passPollingPlace(Thread &thread, const CodePlace &place) {
  Process &process = *thread.process;
  for (const LoadedCode &code : process.code) clearBreakpoint(process, code, place);
  // After a fault, the breakpoint must stay away, or the thread would never get to its handler.
  if (!Stepping(thread).step()) return true;
  for (LoadedCode &code : process.code) setBreakpoint(process, code, place);
  Nanoseconds own = lengthIfOngoing(thread.poll);
  if (++polling.laps < (own < second ? lapsPerTurn : lapsPerLateTurn)) return true;

  Nanoseconds length = std::max(own, lengthIfOngoing(std::exchange(process.interruptedPoll, {})));
  if (length >= pollPatience) kernel::ask({"pollsInVain", place.path, place.offset});
  // Time also passes between the pauses.
  if (length >= second) kernel::notify({"spins", (pollPatience - length) * 3 / 2 / millisecond + 1000});
  Nanoseconds pause = std::clamp(length / pauseDivisor, pollPauseMin, pollPauseMax);
  thread.poll = {length + pause, now() + pause};
  spendCpu(thread, pause);
  thread.heldUntil = thread.poll.until;
  thread.wait.until = thread.poll.until;
  return false;
}
