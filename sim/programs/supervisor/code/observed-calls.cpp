// See observed-calls.h.
#include "observed-calls.h"

#include <sys/mman.h>
#include <sys/shm.h>

#include "../calls/mappings.h"
#include "../program-memory.h"
#include "loaded-code.h"

bool isOnlyObserved(const Registers &registers) {
  if (registers.call == SYS_mmap) return !(registers.arguments()[3] & (MAP_SHARED | MAP_HUGETLB));
  return registers.call == SYS_mremap || registers.call == SYS_shmat || registers.call == SYS_rt_sigaction;
}

static void release(Process &process, Address start, size_t length, bool willChange) {
  noteRemapping(process, start, length);
  releaseCode(process, start, length, willChange);
}

void observeCall(const Thread &thread, const Registers &registers) {
  Process &process = *thread.process;
  const Arguments a = registers.arguments();
  switch (registers.call) {
    case SYS_munmap: return release(process, a[0], a[1], false);
    case SYS_mprotect: return release(process, a[0], a[1], true);
    case SYS_mremap:
      if (a[3] & MREMAP_FIXED) release(process, a[4], a[2], false);
      return release(process, a[0], a[1], false);
    case SYS_mmap:
      if (!(a[3] & MAP_FIXED)) return;
      // This is how the parts of a library are loaded.
      if (!(a[3] & MAP_ANONYMOUS)) process.codeSearchAt = 0;
      return release(process, a[0], a[1], false);
    case SYS_shmat: process.sharesMemory = true; return;
    case SYS_rt_sigaction:
      if (SignalAction action; a[3] == sizeof action.mask && tryLoad(thread, a[1], &action, sizeof action))
        process.trapAction = action;
  }
}
