// No call may block in the real kernel. Its handler parks the thread instead, and runs again when that is woken.
//
// A call that blocked for real would hang the simulation, since no other thread runs meanwhile. So a handler such as
// that of `read` tries the call without waiting. If it would have to wait, the handler notes the reason in
// `thread.wait` and returns `parked`. The thread stays where ptrace has stopped it, inside its call.
//
// Being woken promises nothing: another thread may have taken the data first. The handler therefore starts from the top
// each time, and may park again. What it must remember between tries, such as its deadline or the bytes that it has
// already sent, goes into `thread.attempt`, which lasts as long as the call.
//
// Signals need no code of their own here. If one is due, parking returns the code with which Linux marks an interrupted
// call, and the real kernel then runs the signal's handler and either restarts the call or fails it with EINTR.
#pragma once

#include "../descriptors.h"
#include "../tracer.h"

/** A handler returns the call's result, a negative error, or one of these. */
constexpr long passThrough = LONG_MIN;
constexpr long parked = LONG_MIN + 1;

/** The timeout counts from the first time that the call asks. Until then, the thread is due to wake. */
bool hasTimedOut(Thread &thread, Nanoseconds timeout);
Nanoseconds timeLeft(const Thread &thread);

/** A signal's handler ends the call with EINTR. `mask` points to the signals that are blocked meanwhile. */
long park(Thread &thread, Address mask = 0);
/** Likewise, unless the handler has SA_RESTART. */
long parkRestartably(Thread &thread);
/** Honours O_NONBLOCK and a socket's timeouts, with EAGAIN. */
long parkUntilReady(Thread &thread, const DescriptorRef &descriptor, short events);
/** For what can't be polled, such as a lock. The pauses grow. */
void scheduleRetry(Thread &thread);
