// See futexes.h.
#include "futexes.h"

#include <linux/futex.h>

#include "../dispatch.h"
#include "clocks.h"

void recheckFutexes() {
  for (const auto &[id, thread] : threads) {
    if (thread->wait.futex && thread->wait.futex->isShared) wake(*thread);
  }
}

/** If the word has changed while the thread was parked, the wait counts as woken. */
static long waitOnFutex(Thread &thread, Wait::Futex futex, uint32_t expected, Nanoseconds timeout) {
  if (futex.bits == 0) return -EINVAL;
  if (load<uint32_t>(thread, futex.address) != expected) return thread.attempt.retries > 0 ? 0 : -EAGAIN;
  if (hasTimedOut(thread, timeout)) return -ETIMEDOUT;
  thread.wait.futex = futex;
  return timeout == never ? parkRestartably(thread) : park(thread);
}

/** Another process may map a shared futex anywhere, so all its waiters at the same place in a page wake. */
static long wakeFutex(const Thread &waker, Wait::Futex futex, int countMax) {
  vector<Thread *> own;
  long others = 0;
  for (const auto &[id, thread] : threads) {
    const auto &awaited = thread->wait.futex;
    if (!awaited || !(awaited->bits & futex.bits)) continue;
    if (thread->process == waker.process && awaited->address == futex.address) {
      own.push_back(thread.get());
    } else if (futex.isShared && awaited->isShared && (awaited->address - futex.address) % pageBytes == 0) {
      completeCall(*thread, 0);
      others++;
    }
  }
  // As on Linux, the longest waiter wakes first.
  std::ranges::sort(own, {}, &Thread::calledAt);
  size_t wanted = std::max(countMax, 1);
  own.resize(std::min(own.size(), wanted));
  for (Thread *thread : own) completeCall(*thread, 0);
  return std::min(own.size() + others, wanted);
}

/** With priority inheritance, the kernel itself takes the lock. */
static long lockFutex(Thread &thread, Address address, Nanoseconds timeout, int errorIfTaken) {
  auto word = load<uint32_t>(thread, address);
  int owner = word & FUTEX_TID_MASK;
  if (owner == thread.id) return -EDEADLK;
  if (owner == 0) {
    store<uint32_t>(thread, address, word | thread.id);
    return 0;
  }
  if (hasTimedOut(thread, timeout)) return -errorIfTaken;
  store<uint32_t>(thread, address, word | FUTEX_WAITERS);
  thread.wait.futex = {address, true, 0};
  return parked;
}

static long unlockFutex(const Thread &thread, Address address) {
  if ((load<int>(thread, address) & FUTEX_TID_MASK) != thread.id) return -EPERM;
  store<uint32_t>(thread, address, 0);
  recheckFutexes();
  return 0;
}

long operateOnFutex(Thread &thread, Address address, int operation, uint32_t value, Address timeout, Address other,
                    uint32_t extra) {
  if (address % sizeof(uint32_t) != 0) return -EINVAL;
  bool isShared = !(operation & FUTEX_PRIVATE_FLAG);
  Wait::Futex futex{address, isShared, FUTEX_BITSET_MATCH_ANY};
  clockid_t clock = (operation & FUTEX_CLOCK_REALTIME) ? CLOCK_REALTIME : CLOCK_MONOTONIC;
  auto untilDeadline = [&](clockid_t by) { return timeout ? loadTimeout(thread, timeout) - readClock(by) : never; };
  switch (operation & FUTEX_CMD_MASK) {
    case FUTEX_WAIT: return waitOnFutex(thread, futex, value, loadTimeout(thread, timeout));
    case FUTEX_WAIT_BITSET: return waitOnFutex(thread, {address, isShared, extra}, value, untilDeadline(clock));
    case FUTEX_WAKE: return wakeFutex(thread, futex, value);
    case FUTEX_WAKE_BITSET: return wakeFutex(thread, {address, isShared, extra}, value);
    // Waking all waiters is allowed in place of moving them to the other futex, since each checks its condition again.
    case FUTEX_REQUEUE: return wakeFutex(thread, futex, INT_MAX);
    case FUTEX_CMP_REQUEUE:
      return load<uint32_t>(thread, address) == extra ? wakeFutex(thread, futex, INT_MAX) : -EAGAIN;
    case FUTEX_WAKE_OP: {
      // The real kernel changes the second word, and finds nobody to wake.
      if (long error = runOwnCall(thread)) return error;
      long woken = wakeFutex(thread, futex, value);
      return woken + wakeFutex(thread, {other, isShared, futex.bits}, INT_MAX);
    }
    case FUTEX_LOCK_PI: return lockFutex(thread, address, untilDeadline(CLOCK_REALTIME), ETIMEDOUT);
    case FUTEX_LOCK_PI2: return lockFutex(thread, address, untilDeadline(clock), ETIMEDOUT);
    case FUTEX_TRYLOCK_PI: return lockFutex(thread, address, 0, EAGAIN);
    case FUTEX_UNLOCK_PI: return unlockFutex(thread, address);
    default: return deny("futex operation " + to_string(operation & FUTEX_CMD_MASK));
  }
}
