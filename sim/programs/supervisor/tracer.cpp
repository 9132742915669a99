// See tracer.h.
#include "tracer.h"

#include <sys/wait.h>

#include "calls/processes.h"
#include "calls/signals.h"
#include "code/breakpoints.h"
#include "code/observed-calls.h"
#include "code/polling-loops.h"
#include "crashes.h"
#include "instructions.h"
#include "launch.h"
#include "timed-loops.h"
#include "watchdog.h"

constexpr int syscallStop = SIGTRAP | 0x80;

/** New threads whose first stop was seen before their creator's. */
static std::set<pid_t> stoppedEarly;

static int eventOf(int status) { return status >> 16; }

SignalSet blockedSignals(const Thread &thread) {
  SignalSet blocked = 0;
  ptrace(PTRACE_GETSIGMASK, thread.realId, sizeof blocked, &blocked);
  return blocked;
}

void setBlockedSignals(const Thread &thread, SignalSet blocked) {
  ptrace(PTRACE_SETSIGMASK, thread.realId, sizeof blocked, &blocked);
}

/** A process gets its exit code when its last thread has gone. */
static void noteDeath(pid_t realId, int status) {
  auto found = std::ranges::find(threads, realId, [](const auto &entry) { return entry.second->realId; });
  if (found == threads.end()) return;
  auto process = found->second->process;
  removeThread(*found->second);
  if (!process->threads.empty() || process->exitCode) return;
  // Each SIGKILL of the simulation sets the exit code beforehand, except those that follow the end of process 1.
  if (WIFEXITED(status)) process->exitCode = WEXITSTATUS(status);
  else if (WTERMSIG(status) != SIGKILL) process->exitCode = 128 + WTERMSIG(status);
  if (WIFSIGNALED(status)) noteFatalSignal(*process, WTERMSIG(status));
}

/** The threads of a dying process go in any order, so nothing happens until all have gone. */
int awaitStop(Thread &thread) {
  while (!thread.isDead || !(thread.isExiting || thread.process->threads.empty())) {
    if (isWatchdogDue) runWatchdog(thread);
    int status = 0;
    pid_t realId = waitpid(-1, &status, __WALL);
    if (realId < 0 && errno == EINTR) continue;
    must(realId, "wait for a thread");
    if (!WIFSTOPPED(status)) noteDeath(realId, status);
    else if (realId == thread.realId || eventOf(status) == PTRACE_EVENT_EXEC) return status;
    else stoppedEarly.insert(realId);
  }
  afterThreadEnded(thread);
  throw ThreadEnded{};
}

int step(Thread &thread, __ptrace_request how, int signal) {
  ptrace(how, thread.realId, 0, signal);
  return awaitStop(thread);
}

bool singleStep(Thread &thread) {
  constexpr int interruptStop = PTRACE_EVENT_STOP << 8 | SIGTRAP;
  // The watchdog may interrupt the thread at any time.
  int stop = interruptStop;
  while (stop == interruptStop) stop = step(thread, PTRACE_SINGLESTEP) >> 8;
  return stop == SIGTRAP;
}

/** Runs the thread to the next entry or exit of a call. */
static void stepToSyscallStop(Thread &thread) {
  for (;;) {
    int status = step(thread, PTRACE_SYSCALL);
    if (WSTOPSIG(status) == syscallStop) return;
    if (WSTOPSIG(status) == SIGSTOP) stopProcess(*thread.process);
  }
}

Arguments argumentsOf(const Thread &thread) { return thread.registers.arguments(); }

long runCall(Thread &thread, long number, const Arguments &arguments) {
  Registers registers = thread.registers;
  registers.call = number;
  registers.setArguments(arguments);
  thread.lastFirstArgument = arguments[0];
  // After a call has ended, the only way into another is to execute the same instruction again. No handler of a signal
  // may run in between, so all signals are blocked until the thread is back at the entry.
  bool mustReenter = thread.position == Thread::Position::CallExit;
  if (mustReenter) registers.rewindCall();
  setRegisters(thread, registers);
  if (mustReenter) {
    SignalSet blocked = blockedSignals(thread);
    setBlockedSignals(thread, ~SignalSet{});
    stepToSyscallStop(thread);
    setBlockedSignals(thread, blocked);
  }
  stepToSyscallStop(thread);
  thread.position = Thread::Position::CallExit;
  return registersOf(thread).result();
}

long runOwnCall(Thread &thread) { return runCall(thread, thread.registers.call, argumentsOf(thread)); }

long runOwnCall(Thread &thread, int index, long value) {
  Arguments arguments = argumentsOf(thread);
  arguments.at(index) = value;
  return runCall(thread, thread.registers.call, arguments);
}

void runCallsBetweenInstructions(Thread &thread, const std::function<void()> &makeCalls) {
  const Registers start = registersOf(thread);
  const Registers ofLastCall = thread.registers;
  // For a moment, the next instruction is a system call.
  const long code = ptrace(PTRACE_PEEKTEXT, thread.realId, start.instruction(), 0);
  long patched = code;
  memcpy(&patched, processor.callInstruction.data(), processor.callInstruction.size());
  must(ptrace(PTRACE_POKETEXT, thread.realId, start.instruction(), patched), "prepare a program");
  thread.registers = start;
  thread.registers.setInstruction(start.instruction() + processor.callInstruction.size());
  thread.position = Thread::Position::CallExit;
  makeCalls();
  ptrace(PTRACE_POKETEXT, thread.realId, start.instruction(), code);
  setRegisters(thread, start);
  thread.registers = ofLastCall;
  thread.position = Thread::Position::InProgram;
}

void setResult(Thread &thread, long result) {
  Registers registers = thread.registers;
  registers.setResult(result);
  if (thread.position == Thread::Position::CallEntry) registers.call = noCall;
  setRegisters(thread, registers);
}

/** Linux attaches a new thread by itself, and stops it. It stays stopped until the scheduler picks it. */
static Thread &adoptChild(const Thread &creator) {
  unsigned long realId = 0;
  ptrace(PTRACE_GETEVENTMSG, creator.realId, 0, &realId);
  bool isThread = creator.registers.call == SYS_clone && (argumentsOf(creator)[0] & CLONE_THREAD);
  auto child = threads.at(addThread(realId, &creator, !isThread).id);
  if (!stoppedEarly.erase(realId)) awaitStop(*child);
  return *child;
}

/** The watchdog may interrupt a thread between a breakpoint and its signal. Stepping would then swallow that. */
static bool hasJustTrapped(const Thread &thread) {
  return statusField(realProcFile(thread.realId, "status"), "SigPnd", 16) & signalBit(SIGTRAP);
}

bool runToNextCall(Thread &thread) {
  bool isAtEntry = std::exchange(thread.position, Thread::Position::InProgram) == Thread::Position::CallEntry;
  clockPage->readings = 0;
  clockPage->depths = 0;
  updateBreakpoints(thread);
  if (isAtEntry) observeCall(thread, thread.registers);
  resetPolling();
  resumeTimedLoop(thread);
  noteClockReadings();
  noteProgress();
  for (int signal = 0;;) {
    int status = step(thread, PTRACE_CONT, std::exchange(signal, 0));
    switch (eventOf(status)) {
      case PTRACE_EVENT_SECCOMP: {
        auto call = registersOf(thread);
        if (isOnlyObserved(call)) {
          observeCall(thread, call);
          break;
        }
        thread.registers = call;
        thread.position = Thread::Position::CallEntry;
        thread.calledAt = now();
        thread.attempt = {};
        thread.spins = 0;
        noteCallInPoll(thread);
        return true;
      }
      case PTRACE_EVENT_EXEC:
        afterExec(thread);
        stepToSyscallStop(thread);
        prepareProgram(thread);
        break;
      case PTRACE_EVENT_CLONE:
        adoptChild(thread);
        updateBreakpoints(thread);
        break;
      case PTRACE_EVENT_FORK: adoptChild(thread); break;
      case PTRACE_EVENT_VFORK:
        adoptChild(thread).process->vforkParentId = thread.id;
        thread.awaitsVfork = true;
        return false;
      // Either a signal has stopped the process, or the watchdog has interrupted the thread.
      case PTRACE_EVENT_STOP:
        if (WSTOPSIG(status) != SIGTRAP) {
          stopProcess(*thread.process);
          return false;
        }
        if (hasComputedTooLong()) {
          if (!hasJustTrapped(thread)) lookForCalibration(thread);
          giveUpOnComputing(thread, registersOf(thread).instruction());
        }
        if (!isSuspectedOfSpinning() || hasJustTrapped(thread)) break;
        if (parkIfSpinning(thread)) return false;
        lookForPolling(thread);
        break;
      default:
        if (WSTOPSIG(status) == SIGTRAP) {
          Trap trap = handleTrap(thread);
          if (trap == Trap::Waits) return false;
          if (trap == Trap::Passed) break;
        }
        // A trapped instruction arrives as SIGSEGV. A thread that only reads the counter must let others run too.
        if (WSTOPSIG(status) != SIGSEGV || !emulateInstruction(thread)) {
          noteSignalInPoll(thread);
          signal = prepareDelivery(thread, WSTOPSIG(status));
        } else if (clockPage->readings > clockReadingsMax) {
          wake(thread);
          return false;
        }
    }
  }
}

void killProcess(Process &process) {
  if (process.threads.empty()) return;
  auto first = threads.at(process.id);
  if (!process.exitCode) process.exitCode = 128 + SIGKILL;
  kill(process.realId, SIGKILL);
  try {
    for (;;) awaitStop(*first);
  } catch (ThreadEnded) {
    return;
  }
}

void killAllAndExit(int code) {
  // The end of process 1 ends its whole namespace. Waiting for that credits the CPU time to the simulator.
  if (const Thread *init = findThread(initId)) {
    kill(init->realId, SIGKILL);
    while (waitpid(-1, nullptr, __WALL) > 0 || errno == EINTR) continue;
  }
  fflush(nullptr);
  _exit(code);
}
