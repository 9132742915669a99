// See computer.h.
#include "computer.h"

#include <sys/resource.h>
#include <sys/sysinfo.h>
#include <sys/utsname.h>

#include "../setup.h"

long storeRandomBytes(Thread &thread, const Buffers &buffers) {
  size_t done = 0;
  while (done < buffers.size())
    done += buffers.scatter(thread, done, dataRandom.bytes(std::min<size_t>(buffers.size() - done, pageBytes)));
  return done;
}

long getSystemName(Thread &thread, Address to) {
  utsname name{"Linux", "", "", "#1 SMP", "", "(none)"};
  string(processor.name).copy(name.machine, sizeof name.machine - 1);
  setup.hostname.copy(name.nodename, sizeof name.nodename - 1);
  string(shownKernelRelease).copy(name.release, sizeof name.release - 1);
  store(thread, to, name);
  return 0;
}

long getSystemInfo(Thread &thread, Address to) {
  struct sysinfo info;
  memset(&info, 0, sizeof info);
  info.uptime = uptime() / second;
  info.totalram = shownMemoryBytes;
  info.freeram = shownFreeBytes;
  info.procs = threads.size();
  info.mem_unit = 1;
  store(thread, to, info);
  return 0;
}

long getCpu(Thread &thread, Address cpu, Address node) {
  storeIfWanted(thread, cpu, 0);
  storeIfWanted(thread, node, 0);
  return 0;
}

long getAffinity(Thread &thread, int id, unsigned size, Address to) {
  if (size < sizeof thread.affinity) return -EINVAL;
  const Thread *target = id == 0 ? &thread : findThread(id);
  if (!target) return -ESRCH;
  store(thread, to, target->affinity);
  return sizeof thread.affinity;
}

long setAffinity(Thread &thread, int id, unsigned size, Address from) {
  Thread *target = id == 0 ? &thread : findThread(id);
  if (!target) return -ESRCH;
  uint64_t mask = 0;
  for (unsigned at = 0; at < size && at < sizeof mask; at++)
    mask |= uint64_t{load<uint8_t>(thread, from + at)} << 8 * at;
  if (!(mask & cpuMask())) return -EINVAL;
  target->affinity = mask & cpuMask();
  return 0;
}

long getTimeSlice(Thread &thread, Address to) {
  store(thread, to, timespec{0, clockTick});
  return 0;
}

/** As in a container without CAP_SYS_NICE, real-time policies are refused. The others change nothing. */
long setPolicy(int id, int policy) {
  if (id != 0 && !findThread(id)) return id < 0 ? -EINVAL : -ESRCH;
  return policy == SCHED_FIFO || policy == SCHED_RR ? -EPERM : 0;
}

/** The raw call returns 20 minus the niceness, so that its result is never negative. */
long getPriority(const Thread &thread) { return PRIO_MAX - thread.process->niceness; }

long setPriority(Thread &thread, int niceness) {
  if (niceness < 0) return -EACCES;
  thread.process->niceness = std::min(niceness, PRIO_MAX - 1);
  return 0;
}

long setResourceLimit(Thread &thread, int resource, Address value, Address old) {
  // These would count real time, or write outside the container. They are remembered, but have no effect.
  if (resource != RLIMIT_CORE && resource != RLIMIT_CPU && resource != RLIMIT_NPROC) return passThrough;
  rlimit usual{resource == RLIMIT_CORE ? 0 : RLIM_INFINITY, RLIM_INFINITY};
  rlimit &limit = thread.process->pretendedLimits.try_emplace(resource, usual).first->second;
  rlimit wanted = value ? load<rlimit>(thread, value) : limit;
  if (wanted.rlim_cur > wanted.rlim_max) return -EINVAL;
  storeIfWanted(thread, old, std::exchange(limit, wanted));
  return 0;
}
