// See polling.h.
#include "polling.h"

#include <sys/epoll.h>

#include "clocks.h"

constexpr int epollEventsMax = 1024;

static long pollList(Thread &thread, vector<pollfd> &list, Nanoseconds timeout, Address mask) {
  vector<pollfd> copies = list;
  for (pollfd &entry : copies) {
    if (entry.fd < 0) continue;
    auto descriptor = findDescriptor(thread, entry.fd);
    // For a descriptor that the program lacks, a number that can't be open gets POLLNVAL.
    entry.fd = descriptor ? int{descriptor->copy} : INT_MAX;
    if (descriptor) thread.wait.descriptors.push_back({descriptor, entry.events});
  }
  long count = orFail(TEMP_FAILURE_RETRY(poll(copies.data(), copies.size(), 0)));
  for (size_t index = 0; index < list.size(); index++) list[index].revents = copies[index].revents;
  return hasTimedOut(thread, timeout) || count > 0 ? count : park(thread, mask);
}

long pollArray(Thread &thread, Address array, unsigned count, Nanoseconds timeout, Address mask) {
  auto list = loadArray<pollfd>(thread, array, count);
  long result = pollList(thread, list, timeout, mask);
  if (result != parked) storeArray(thread, array, list.data(), list.size());
  return result;
}

/** For the sets of readers, writers and exceptions. */
constexpr short selectAsks[] = {POLLIN, POLLOUT, POLLPRI};
constexpr short selectCounts[] = {POLLIN | POLLHUP | POLLERR, POLLOUT | POLLERR, POLLPRI};

static long selectSets(Thread &thread, int count, const std::array<long, 3> &sets, Nanoseconds timeout, Address mask) {
  if (count < 0) return -EINVAL;
  // Linux looks no further than its table of descriptors, and programs pass their limit along with a plain fd_set.
  if (count > FD_SETSIZE) count = std::min<int>(count, statusField(realProcFile(thread.realId, "status"), "FDSize"));
  size_t setBytes = (count + 63) / 64 * 8;
  std::array<string, 3> found;
  long ready = 0;
  for (size_t kind = 0; kind < sets.size(); kind++) {
    if (!sets[kind]) continue;
    string asked = loadBytes(thread, sets[kind], setBytes);
    found[kind].resize(setBytes);
    for (int fd = 0; fd < count; fd++) {
      int bit = 1 << fd % 8;
      if (!(asked[fd / 8] & bit)) continue;
      auto descriptor = descriptorOf(thread, fd);
      short events = descriptor->readiness(selectAsks[kind]);
      // A hang-up that doesn't count for this set would otherwise wake the thread again and again.
      if (events == 0) thread.wait.descriptors.push_back({descriptor, selectAsks[kind]});
      if (!(events & selectCounts[kind])) continue;
      found[kind][fd / 8] |= bit;
      ready++;
    }
  }
  if (!hasTimedOut(thread, timeout) && ready == 0) return park(thread, mask);
  for (size_t kind = 0; kind < sets.size(); kind++) storeBytes(thread, sets[kind], found[kind]);
  return ready;
}

/** Linux writes the remaining time back into the timeout. */
long selectWithTimeval(Thread &thread, int count, const std::array<long, 3> &sets, Address timeout) {
  Nanoseconds given = timeout ? fromTimeval(load<timeval>(thread, timeout)) : never;
  long result = selectSets(thread, count, sets, given, 0);
  if (result != parked && given > 0) storeIfWanted(thread, timeout, toTimeval(timeLeft(thread)));
  return result;
}

long selectWithMask(Thread &thread, int count, const std::array<long, 3> &sets, Address timeout, Address maskAndSize) {
  Nanoseconds given = loadTimeout(thread, timeout);
  long result = selectSets(thread, count, sets, given, maskAndSize ? load<Address>(thread, maskAndSize) : 0);
  if (result != parked && given > 0) storeIfWanted(thread, timeout, toTimespec(timeLeft(thread)));
  return result;
}

/** The instance is real. It is readable while it has events, so the thread can wait for it as for any descriptor. */
long waitOnEpoll(Thread &thread, int fd, Address to, int countMax, Nanoseconds timeout, Address mask) {
  static epoll_event events[epollEventsMax];
  auto descriptor = descriptorOf(thread, fd);
  long count = orFail(epoll_wait(descriptor->copy, events, std::min(countMax, epollEventsMax), 0));
  storeArray(thread, to, events, count);
  if (count > 0 || hasTimedOut(thread, timeout)) return count;
  thread.wait.descriptors = {{descriptor, POLLIN}};
  return park(thread, mask);
}
