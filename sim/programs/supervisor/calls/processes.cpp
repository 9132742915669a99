// See processes.h.
#include "processes.h"

#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>

#include "../crashes.h"
#include "../dispatch.h"
#include "../memory-limit.h"
#include "futexes.h"
#include "mappings.h"
#include "signals.h"
#include "users.h"

/** What both an execve and an exit do. Either one releases a parent that waits in vfork. */
static void leaveProgram(Process &process) {
  forgetDescriptors(process);
  unmapMemory(process);
  process.hasMappedVolume = false;
  process.volumeMappings.reset();
  process.sharesMemory = false;
  process.code.clear();
  process.codeSearchAt = 0;
  if (!process.trapAction.ignores()) process.trapAction = {};
  if (Thread *parent = findThread(std::exchange(process.vforkParentId, 0))) {
    parent->awaitsVfork = false;
    wake(*parent);
  }
}

void afterExec(Thread &thread) {
  Process &process = *thread.process;
  for (Thread *other : vector(process.threads)) {
    if (other != &thread) removeThread(*other);
  }
  // The thread that has called execve becomes the main one.
  auto entry = threads.extract(thread.id);
  thread.id = process.id;
  thread.realId = process.realId;
  entry.key() = thread.id;
  threads.insert(std::move(entry));
  // POSIX timers end here, but those of setitimer, which have negative keys, go on.
  process.timers.erase(process.timers.lower_bound(0), process.timers.end());
  thread.fault.reset();
  updateCredentialsAtExec(thread);
  leaveProgram(process);
}

/** Linux has already chosen their new parent: a subreaper, or process 1. */
static void orphanChildren(int parentId) {
  for (const auto &[id, child] : std::map(processes)) {
    if (child->parentId != parentId || child->threads.empty()) continue;
    child->parentId = statusField(contentsOf("/proc/" + to_string(id) + "/status"), "PPid");
    if (child->parentDeathSignal) sendSignal(*child, child->parentDeathSignal);
  }
}

static void afterProcessEnded(Process &process) {
  if (!process.exitCode)
    giveUp("was killed from outside the simulation, perhaps because this computer is out of memory");
  processes.erase(process.id);
  leaveProgram(process);
  reportCrash(process);
  if (process.onExit) process.onExit(*process.exitCode);
  orphanChildren(process.id);
  // The real kernel has queued SIGCHLD for some parent.
  for (const auto &[id, other] : processes) {
    if (other->threads.empty()) giveUp("was killed from outside the simulation");
    noteSignals(*other);
  }
  for (const auto &[id, thread] : threads) {
    if (thread->wait.isForOtherProcess) wake(*thread);
  }
}

void afterThreadEnded(const Thread &thread) {
  Process &process = *thread.process;
  if (process.threads.empty()) afterProcessEnded(process);
  else if (process.threads.size() == 1 && process.threads[0]->isInCall()) wake(*process.threads[0]);
  recheckFutexes();
}

long cloneTask(unsigned long flags) {
  constexpr unsigned long escapes = CLONE_NEWUSER | CLONE_NEWNS | CLONE_NEWPID | CLONE_NEWNET | CLONE_NEWIPC |
                                    CLONE_NEWUTS | CLONE_NEWCGROUP | CLONE_UNTRACED;
  if (flags & escapes) return -EPERM;
  // The supervisor keeps one table of descriptors for each process.
  if (!(flags & CLONE_THREAD) != !(flags & CLONE_FILES)) return deny("clone with unusual sharing of descriptors");
  return passThrough;
}

long exitThread(Thread &thread) {
  // Descriptors are copied through the main thread, so it goes last.
  if (thread.id == thread.process->id && thread.process->threads.size() > 1) return parked;
  thread.isExiting = true;
  return passThrough;
}

long exitProcess(Thread &thread, int code) {
  measureBeforeRelease(*thread.process);
  noteExit(thread, code);
  return passThrough;
}

static long parkUntilChildChanges(Thread &thread) {
  thread.wait.isForOtherProcess = true;
  return parkRestartably(thread);
}

/** The real call reaps the child, but must not block. Its figures of real resource use are replaced by zeros. */
long waitForChild(Thread &thread, int options, Address usage) {
  long child = runOwnCall(thread, 2, options | WNOHANG);
  if (child > 0) storeIfWanted(thread, usage, rusage{});
  return child == 0 && !(options & WNOHANG) ? parkUntilChildChanges(thread) : child;
}

/** The result goes to the stack first, since the program may pass no buffer, and only it tells if a child was found. */
long waitForChildInfo(Thread &thread, Address infoAt, int options, Address usage) {
  siginfo_t info{};
  {
    StackArgument memory(thread, bytesOf(info));
    Arguments own = argumentsOf(thread);
    if (long error = runCall(thread, SYS_waitid, {own[0], own[1], memory.address, options | WNOHANG, 0})) return error;
    info = load<siginfo_t>(thread, memory.address);
  }
  if (info.si_pid == 0 && !(options & WNOHANG)) return parkUntilChildChanges(thread);
  disguiseSignal(thread, info);
  if (infoAt) storeBytes(thread, infoAt, bytesOf(info).substr(0, offsetof(siginfo_t, si_utime)));
  storeIfWanted(thread, usage, rusage{});
  return 0;
}

long controlProcess(Thread &thread, int option, unsigned long value) {
  switch (option) {
    case PR_SET_PDEATHSIG:
      if (value >= NSIG) return -EINVAL;
      thread.process->parentDeathSignal = value;
      return 0;
    case PR_GET_PDEATHSIG: store(thread, value, thread.process->parentDeathSignal); return 0;
    // The supervisor must stay able to read the program's memory.
    case PR_SET_DUMPABLE:
    case PR_SET_PTRACER: return 0;
    // Huge pages stay off, so that the use of memory repeats.
    case PR_SET_THP_DISABLE: return 0;
    case PR_GET_DUMPABLE:
    case PR_SET_NAME:
    case PR_GET_NAME:
    case PR_SET_CHILD_SUBREAPER:
    case PR_GET_CHILD_SUBREAPER:
    case PR_GET_THP_DISABLE:
    case PR_SET_TIMERSLACK:
    case PR_GET_TIMERSLACK:
    case PR_SET_VMA: return passThrough;
    default: return controlCapabilities(thread.credentials, option, value);
  }
}

/** Only x86-64 has this call. A program must not turn the trapping of CPUID off. */
long controlArchitecture(int option) {
  constexpr int setCpuid = 0x1012;
  return option == setCpuid ? -ENODEV : passThrough;
}
