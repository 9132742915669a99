// See blocking.h.
#include "blocking.h"

#include <sys/socket.h>

#include "clocks.h"
#include "signals.h"

/** Linux lets a timer be 50 microseconds late. More spares many turns of threads that nap, such as Go's monitor. */
constexpr Nanoseconds sleepMin = 500 * microsecond;
constexpr Nanoseconds firstRetryPause = 100 * microsecond;
constexpr int retryDoublingsMax = 8;

/** The real kernel's ERESTARTSYS and ERESTARTNOHAND. It acts on them when it delivers the signal. */
constexpr long restartIfAsked = -512;
constexpr long restartIfUnhandled = -514;

bool hasTimedOut(Thread &thread, Nanoseconds timeout) {
  auto &deadline = thread.attempt.deadline;
  if (!deadline) deadline = timeout <= 0 ? now() : std::min(never, now() + std::max(timeout, sleepMin));
  thread.wait.until = std::min(thread.wait.until, *deadline);
  return now() >= *deadline;
}

Nanoseconds timeLeft(const Thread &thread) { return std::max(0L, thread.attempt.deadline.value_or(0) - now()); }

/**
 * A skipped call is never restarted, so a harmless one takes its place, with the thread's own first argument. After
 * another call, that is done only if needed, because entering a call again swallows a pending SIGSTOP.
 */
static long interrupt(Thread &thread, long how) {
  const Arguments own = argumentsOf(thread);
  bool hasLostArgument = processor.restartsWithLastArgument && thread.lastFirstArgument != own[0];
  if (thread.position == Thread::Position::CallEntry || hasLostArgument) runCall(thread, SYS_getpid, own);
  return how;
}

long park(Thread &thread, Address mask) {
  if (!mask) return isInterrupted(thread) ? interrupt(thread, restartIfUnhandled) : parked;
  if (!isInterrupted(thread, load<SignalSet>(thread, mask))) return parked;
  // This returns at once, and the real kernel restores the old mask after the handler. With no descriptors, it
  // ignores its first argument, which can therefore stay.
  return runCall(thread, SYS_ppoll, {argumentsOf(thread)[0], 0, 0, static_cast<long>(mask), sizeof(SignalSet)});
}

long parkRestartably(Thread &thread) { return isInterrupted(thread) ? interrupt(thread, restartIfAsked) : parked; }

long parkUntilReady(Thread &thread, const DescriptorRef &descriptor, short events) {
  if (!descriptor->isBlocking()) return -EAGAIN;
  thread.wait.descriptors = {{descriptor, events}};
  Nanoseconds timeout = fromTimeval(descriptor->socketOption<timeval>(events == POLLIN ? SO_RCVTIMEO : SO_SNDTIMEO));
  if (timeout == 0) return parkRestartably(thread);
  return hasTimedOut(thread, timeout) ? -EAGAIN : park(thread);
}

void scheduleRetry(Thread &thread) {
  Nanoseconds pause = firstRetryPause << std::min(thread.attempt.retries, retryDoublingsMax);
  thread.wait.until = std::min(thread.wait.until, now() + pause);
}
