// See observed-calls.h.
#include "observed-calls.h"

#include <sys/mman.h>
#include <sys/shm.h>

#include "../calls/mappings.h"
#include "../program-memory.h"
#include "loaded-code.h"

bool isOnlyObserved(const user_regs_struct &call) {
  if (call.orig_rax == SYS_mmap) return !(call.r10 & (MAP_SHARED | MAP_HUGETLB));
  return call.orig_rax == SYS_mremap || call.orig_rax == SYS_shmat || call.orig_rax == SYS_rt_sigaction;
}

static void release(Process &process, Address start, size_t length, bool willChange) {
  noteRemapping(process, start, length);
  releaseCode(process, start, length, willChange);
}

void observeCall(const Thread &thread, const user_regs_struct &call) {
  Process &process = *thread.process;
  switch (call.orig_rax) {
    case SYS_munmap: return release(process, call.rdi, call.rsi, false);
    case SYS_mprotect: return release(process, call.rdi, call.rsi, true);
    case SYS_mremap:
      if (call.r10 & MREMAP_FIXED) release(process, call.r8, call.rdx, false);
      return release(process, call.rdi, call.rsi, false);
    case SYS_mmap:
      if (!(call.r10 & MAP_FIXED)) return;
      // This is how the parts of a library are loaded.
      if (!(call.r10 & MAP_ANONYMOUS)) process.codeSearchAt = 0;
      return release(process, call.rdi, call.rsi, false);
    case SYS_shmat: process.sharesMemory = true; return;
    case SYS_rt_sigaction:
      if (SignalAction action; call.r10 == sizeof action.mask && tryLoad(thread, call.rsi, &action, sizeof action))
        process.trapAction = action;
  }
}
