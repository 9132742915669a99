// See scheduler.h.
#include "scheduler.h"

#include "calls/blocking.h"
#include "calls/timers.h"
#include "descriptors.h"
#include "dispatch.h"
#include "setup.h"
#include "timed-loops.h"
#include "trace.h"

constexpr Nanoseconds callTime = 2 * microsecond;
/** How far threads may run ahead of the kernel's clock before the turn ends. It bounds how late they see an event. */
constexpr Nanoseconds leadMax = millisecond;
/** A thread that could go on gives way at one call in this many. */
constexpr int switchOdds = 16;
/** One in this many futex calls that wake another thread hands the CPU to that. */
constexpr int handOverOdds = 4;
/** A thread that has lost the CPU that way stalls this many times as often as one that enters a call. */
constexpr int wakerStallFactor = 20;
/** While threads are ready, descriptors are polled only once in this many switches. */
constexpr int switchesPerPoll = 8;
constexpr int stallDoublings = 6;
/** A container that has been quiet may stall for this long in a row. */
constexpr Nanoseconds stallCreditMax = 500 * millisecond;

/**
 * Stalls are drawn per call, so without a bound a start with a million calls would take minutes. The container earns
 * credit for half of the time that passes. A stall needs some credit but may overdraw it, so long ones stay as likely.
 */
static bool spendStallCredit(Nanoseconds length) {
  static Nanoseconds credit = stallCreditMax;
  static Nanoseconds earnedUntil;
  Nanoseconds elapsed = now() - std::exchange(earnedUntil, now());
  credit = std::min(stallCreditMax, credit + elapsed / 2);
  if (credit <= 0) return false;
  credit -= length;
  return true;
}

/**
 * Linux may take the CPU from a thread for long enough that others finish whole transactions. As in outcomes.ts, a
 * stall takes 1 to 64 ms, and each doubling is equally likely. A signal ends it early.
 */
static bool maybeStall(Thread &thread, long odds) {
  if (odds == 0 || scheduleRandom.next() % odds != 0) return false;
  Nanoseconds shortest = millisecond << scheduleRandom.next() % stallDoublings;
  Nanoseconds length = shortest + scheduleRandom.next() % shortest;
  if (!spendStallCredit(length)) return false;
  thread.wait.until = now() + length;
  return true;
}

/**
 * On Linux, a woken thread often runs before its waker has returned from the call. Many flaky tests fail just then: a
 * worker signals that it is done, and only afterwards stores its result. Runs without stalls never do this.
 */
static bool maybeHandOver(Thread &woken) {
  if (setup.stallOdds == 0 || scheduleRandom.next() % handOverOdds != 0) return false;
  wakeFirst(woken);
  return true;
}

/** The answer may reach another thread of the process before the sender has noted in memory what it sent. */
static bool maybeStallAfterSending(Thread &thread) {
  long call = thread.registers.call;
  bool hasSent = call == SYS_write || call == SYS_writev || call == SYS_sendto || call == SYS_sendmsg;
  return hasSent && thread.process->threads.size() > 1 && maybeStall(thread, setup.stallOdds);
}

/** Returns false if the thread is parked. */
static bool serveCall(Thread &thread) {
  clockPage->now += callTime;
  size_t readyBefore = readyThreads.size();
  long result = thread.attempt.result ? *thread.attempt.result : handleCall(thread);
  if (thread.isDead) return false;
  if (result == parked) {
    thread.attempt.retries++;
    return false;
  }
  if (result == passThrough && thread.position == Thread::Position::CallExit) result = runOwnCall(thread);
  traceCall(thread, result);
  if (result != passThrough) setResult(thread, result);
  if (thread.registers.call != SYS_sched_yield) thread.yields = 0;
  noteCallInTimedLoop(thread);
  thread.wait = {};
  makeUnready(thread);
  if (result == passThrough) return true;
  // A signal wakes threads too, but one that a process sends to itself must reach its sender first.
  bool hasWoken = thread.registers.call == SYS_futex && readyThreads.size() > readyBefore;
  bool hasHandedOver = hasWoken && maybeHandOver(*readyThreads.back());
  bool stalls = hasHandedOver ? maybeStall(thread, setup.stallOdds / wakerStallFactor) : maybeStallAfterSending(thread);
  if (!stalls && urgentThreads.empty() && !thread.process->isStopped) return true;
  thread.position = Thread::Position::InProgram;
  if (!stalls) wake(thread);
  return false;
}

/** Runs the thread from call to call, until it parks, stalls or is drawn to give way. */
static void runThread(Thread &thread) {
  makeUnready(thread);
  thread.wait = {};
  do {
    Nanoseconds before = now();
    if (thread.isInCall() && !serveCall(thread)) return;
    bool isAtCall = runToNextCall(thread);
    spendCpu(thread, now() - before);
    if (!isAtCall || maybeStall(thread, setup.stallOdds)) return;
  } while (scheduleRandom.next() % switchOdds != 0);
  wake(thread);
}

static void runNextThread() {
  const Thread *chosen =
      urgentThreads.empty() ? readyThreads[scheduleRandom.next() % readyThreads.size()] : urgentThreads.front();
  auto keptAlive = threads.at(chosen->id);
  try {
    runThread(*keptAlive);
  } catch (ThreadEnded) {
    return;
  }
}

/** Returns the next time at which one wakes. */
static Nanoseconds wakeSleepers() {
  Nanoseconds next = never;
  for (const auto &[id, thread] : threads) {
    if (thread->wait.until <= now()) wake(*thread);
    else next = std::min(next, thread->wait.until);
  }
  return next;
}

/** Virtual files show their readiness on real sockets, so one poll covers them and the real pipes alike. */
static void wakeByDescriptors() {
  vector<pollfd> polled{{virtualFileClosures(), POLLIN, 0}};
  vector<Thread *> owners{nullptr};
  for (const auto &[id, thread] : threads) {
    if (thread->isReady) continue;
    for (const auto &[descriptor, events] : thread->wait.descriptors) {
      polled.push_back({descriptor->copy, events, 0});
      owners.push_back(thread.get());
    }
  }
  must(TEMP_FAILURE_RETRY(poll(polled.data(), polled.size(), 0)), "poll descriptors");
  for (size_t index = 1; index < polled.size(); index++) {
    if (polled[index].revents) wake(*owners[index]);
  }
  if (polled[0].revents) reapVirtualFiles();
}

Nanoseconds runThreads() {
  for (int switches = 0;; switches++) {
    Nanoseconds next = fireTimers();
    next = std::min(next, wakeSleepers());
    bool isAhead = now() > kernel::answeredAt + leadMax;
    if (readyThreads.empty() || isAhead || switches % switchesPerPoll == 0) wakeByDescriptors();
    if (readyThreads.empty()) return next;
    if (isAhead) return now();
    runNextThread();
  }
}
