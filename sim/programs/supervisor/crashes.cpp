// See crashes.h.
#include "crashes.h"

#include "program-memory.h"
#include "tracer.h"

constexpr SignalSet crashSignals = signalBit(SIGSEGV) | signalBit(SIGBUS) | signalBit(SIGILL) | signalBit(SIGFPE) |
                                   signalBit(SIGTRAP) | signalBit(SIGABRT) | signalBit(SIGSYS);
/** The most stack that a crash handler is assumed to use. */
constexpr Address handlerStackBytesMax = 256 << 10;
/** A process that is told to abort may first print its stacks, and then raises the signal itself. */
constexpr Nanoseconds abortTimeMax = 5 * second;

static bool isFromOtherProcess(const Process &receiver, const siginfo_t &info) {
  bool isSent = info.si_code == SI_USER || info.si_code == SI_TKILL || info.si_code == SI_QUEUE;
  return isSent && info.si_pid != receiver.id;
}

void noteDelivery(Thread &thread, const siginfo_t &info) {
  int signal = info.si_signo;
  if (!(signalBit(signal) & crashSignals)) return;
  if (signal == SIGABRT && isFromOtherProcess(*thread.process, info)) thread.process->toldToAbortAt = now();
  // Process 1 ignores SIGABRT, so abort() goes on to cause a SIGSEGV.
  bool isAborting = thread.process->id == initId && thread.fault && thread.fault->signal == SIGABRT;
  auto registers = registersOf(thread);
  thread.fault = {isAborting ? SIGABRT : signal, registers.stack(), registers.instruction()};
  string name = realProcFile(thread.process->realId, "comm");
  thread.process->faultedName = name.substr(0, name.find('\n'));
}

void noteFatalSignal(Process &process, int signal) {
  if (signalBit(signal) & crashSignals) process.crashSignal = signal;
}

/**
 * While a handler runs, its stack holds the interrupted registers, with the instruction's address right after the stack
 * pointer. Runtimes that use faults on purpose, such as the JVM and Go, change that address and return, and then the
 * frame is no longer in use.
 */
static bool isInHandler(const Thread &thread, const Thread::Fault &fault) {
  Address top = thread.registers.stack() & ~(sizeof(Address) - 1);
  // On arm64, Linux moves the thread back to an interrupted call before the signal's stop, and may then undo that.
  Address afterCall = fault.instruction + (fault.signal == SIGABRT ? processor.callInstruction.size() : 0);
  Address previous = 0;
  for (Address at = top; at < top + handlerStackBytesMax;) {
    vector<Address> words((pageBytes - at % pageBytes) / sizeof(Address));
    if (!tryLoad(thread, at, words.data(), words.size() * sizeof(Address))) return false;
    for (Address word : words) {
      if (std::exchange(previous, word) == fault.stack && (word == fault.instruction || word == afterCall)) return true;
    }
    at += words.size() * sizeof(Address);
  }
  return false;
}

void noteExit(Thread &thread, int code) {
  if (code != 0 && thread.fault && isInHandler(thread, *thread.fault))
    noteFatalSignal(*thread.process, thread.fault->signal);
}

void reportCrash(const Process &process) {
  if (!process.crashSignal) return;
  auto toldAt = process.toldToAbortAt;
  bool wasToldTo = process.crashSignal == SIGABRT && toldAt && now() <= *toldAt + abortTimeMax;
  kernel::notify({"crashed", process.faultedName, string("SIG") + sigabbrev_np(process.crashSignal), wasToldTo});
}
