// See signals.h.
//
// Signals are real: Linux queues and delivers them, and runs their handlers. But a parked thread is stopped by ptrace,
// so Linux can't interrupt its call. Whatever may have queued a signal therefore wakes the threads that could take it,
// and `isInterrupted` then decides whether their calls end.
#include "signals.h"

#include <linux/capability.h>
#include <sys/signalfd.h>

#include "../crashes.h"
#include "clocks.h"

constexpr SignalSet ignoredByDefault =
    signalBit(SIGCHLD) | signalBit(SIGURG) | signalBit(SIGWINCH) | signalBit(SIGCONT);
constexpr SignalSet faultSignals =
    signalBit(SIGSEGV) | signalBit(SIGBUS) | signalBit(SIGILL) | signalBit(SIGFPE) | signalBit(SIGTRAP);

int signalNumber(const Value &signal) {
  if (signal.tag == Value::Number) return signal.integer();
  string name = signal.text.substr(signal.text.starts_with("SIG") ? 3 : 0);
  for (int number = 1; number <= SIGSYS; number++) {
    if (name == sigabbrev_np(number)) return number;
  }
  if (name.starts_with("RTMIN")) return SIGRTMIN + atoi(&name[5]);
  if (name.starts_with("RTMAX")) return SIGRTMAX + atoi(&name[5]);
  return atoi(name.c_str());
}

vector<siginfo_t> queuedSignals(const Thread &thread) {
  constexpr int batchSize = 16;
  vector<siginfo_t> queued;
  for (unsigned queue : {0, int{PTRACE_PEEKSIGINFO_SHARED}}) {
    __ptrace_peeksiginfo_args range{0, queue, batchSize};
    // The watchdog's signal may cut a batch short.
    for (long count = batchSize; count > 0; range.off += count) {
      siginfo_t batch[batchSize];
      count = std::max(0L, ptrace(PTRACE_PEEKSIGINFO, thread.realId, &range, batch));
      queued.insert(queued.end(), batch, batch + count);
    }
  }
  return queued;
}

static SignalSet pendingSignals(const Thread &thread) {
  SignalSet pending = 0;
  for (const siginfo_t &info : queuedSignals(thread)) pending |= signalBit(info.si_signo);
  return pending;
}

/** The real kernel queues these too, because the thread is traced. */
static SignalSet ignoredSignals(const Thread &thread) {
  string status = realProcFile(thread.realId, "status");
  SignalSet unhandled = ~statusField(status, "SigCgt", 16);
  if (thread.process->id == initId) return unhandled;
  return statusField(status, "SigIgn", 16) | (unhandled & ignoredByDefault);
}

bool isInterrupted(Thread &thread, std::optional<SignalSet> blocked) {
  if (!thread.mayHaveSignal) return false;
  SignalSet pending = pendingSignals(thread);
  thread.mayHaveSignal = pending != 0;
  if (pending) pending &= ~(blocked ? *blocked : blockedSignals(thread));
  return pending && (pending & ~ignoredSignals(thread));
}

void disguiseSignal(const Thread &receiver, siginfo_t &info) {
  bool isFromChild = info.si_signo == SIGCHLD && info.si_code > 0;
  if (isFromChild) {
    info.si_utime = 0;
    info.si_stime = 0;
  }
  if ((isFromChild || info.si_code == SI_USER || info.si_code == SI_TKILL) && info.si_pid != 0) {
    const Thread *sender = findThread(info.si_pid);
    info.si_uid = (sender ? *sender : receiver).credentials.user.real;
  }
}

/** Dequeues one, by a real sigtimedwait with a timeout of 0. */
static std::optional<siginfo_t> takeSignal(Thread &thread, SignalSet wanted) {
  if (!(pendingSignals(thread) & wanted)) return {};
  StackArgument memory(thread, bytesOf(wanted) + bytesOf(timespec{}) + bytesOf(siginfo_t{}));
  long timeoutAt = memory.address + sizeof wanted;
  long infoAt = timeoutAt + sizeof(timespec);
  if (runCall(thread, SYS_rt_sigtimedwait, {memory.address, infoAt, timeoutAt, sizeof wanted}) < 0) return {};
  auto info = load<siginfo_t>(thread, infoAt);
  disguiseSignal(thread, info);
  return info;
}

struct SignalFile;
static vector<SignalFile *> signalFiles;

/** A real signalfd is ready only in the eyes of its own process, so the supervisor couldn't poll it. */
struct SignalFile : VirtualFile {
  SignalSet wanted = 0;
  /** The last to use it. */
  int processId = 0;

  SignalFile() { signalFiles.push_back(this); }
  ~SignalFile() override { std::erase(signalFiles, this); }

  long read(Thread &thread, const Descriptor &descriptor, Transfer &transfer) override {
    if (transfer.buffers.size() < sizeof(signalfd_siginfo)) return -EINVAL;
    processId = thread.process->id;
    string records;
    while (records.size() + sizeof(signalfd_siginfo) <= transfer.buffers.size()) {
      auto info = takeSignal(thread, wanted);
      if (!info) break;
      signalfd_siginfo record{};
      record.ssi_signo = info->si_signo;
      record.ssi_code = info->si_code;
      record.ssi_pid = info->si_pid;
      record.ssi_uid = info->si_uid;
      record.ssi_status = info->si_status;
      record.ssi_int = info->si_int;
      record.ssi_ptr = reinterpret_cast<Address>(info->si_ptr);
      records += bytesOf(record);
    }
    if (!(pendingSignals(thread) & wanted)) markUnreadable(descriptor);
    return records.empty() ? -EAGAIN : static_cast<long>(transfer.buffers.scatter(thread, 0, records));
  }
};

/** Wakes a thread that is parked or stalled, so that it looks for signals. */
static void alertThread(Thread &thread) {
  thread.mayHaveSignal = true;
  if (thread.isInCall() || thread.wait.until != never) wake(thread);
}

static void alertSignalFiles(const Process &process, SignalSet pending) {
  for (SignalFile *file : signalFiles) {
    // A daemon may have inherited it from a parent that has gone.
    bool mayBeOwn = file->processId == process.id || !processes.contains(file->processId);
    if (mayBeOwn && (file->wanted & pending)) file->markReadable();
  }
}

void noteSignals(Process &process) {
  if (process.threads.empty()) return;
  Thread &first = *process.threads.front();
  SignalSet pending = pendingSignals(first);
  if (!pending) return;
  if ((pending & signalBit(SIGCONT)) && std::exchange(process.isStopped, false)) {
    for (Thread *thread : process.threads) wake(*thread);
  }
  for (Thread *thread : process.threads) alertThread(*thread);
  alertSignalFiles(process, pending);
  // Whichever thread runs first takes the signal. Linux prefers the main one, and Python relies on that.
  if (process.threads.size() > 1 && first.isReady && (pending & ~blockedSignals(first))) wakeFirst(first);
}

static void noteThreadSignal(Thread &target, int signal) {
  alertThread(target);
  alertSignalFiles(*target.process, signalBit(signal));
}

void stopProcess(Process &process) {
  process.isStopped = true;
  for (Thread *thread : process.threads) makeUnready(*thread);
  if (Thread *parent = findThread(process.parentId)) {
    noteSignals(*parent->process);
    for (Thread *thread : parent->process->threads) alertThread(*thread);
  }
}

void sendSignal(Process &process, int signal) {
  if (process.threads.empty()) return;
  if (signal == SIGKILL) return killProcess(process);
  kill(process.realId, signal);
  noteSignals(process);
}

void queueSignal(Thread &target, bool isOnlyForThread, siginfo_t info) {
  Process &process = *target.process;
  if (info.si_signo == SIGKILL) {
    killProcess(process);
  } else if (isOnlyForThread) {
    syscall(SYS_rt_tgsigqueueinfo, process.realId, target.realId, info.si_signo, &info);
    noteThreadSignal(target, info.si_signo);
  } else {
    syscall(SYS_rt_sigqueueinfo, process.realId, info.si_signo, &info);
    noteSignals(process);
  }
}

int prepareDelivery(Thread &thread, int signal) {
  siginfo_t info{};
  if (ptrace(PTRACE_GETSIGINFO, thread.realId, 0, &info) != 0) return signal;
  disguiseSignal(thread, info);
  ptrace(PTRACE_SETSIGINFO, thread.realId, 0, &info);
  noteDelivery(thread, info);
  if (thread.process->id != initId) return signal;
  // Unlike any other process 1, one that is traced would survive its faults, and could be stopped from inside.
  SignalSet fault = info.si_code > 0 ? signalBit(signal) & faultSignals : 0;
  if (fault && (fault & ignoredSignals(thread))) {
    thread.process->exitCode = 128 + signal;
    noteFatalSignal(*thread.process, thread.fault->signal);
    killProcess(*thread.process);
  }
  return signal == SIGSTOP ? 0 : signal;
}

static int groupOf(const Process &process) { return statusField(realProcFile(process.realId, "status"), "NSpgid"); }

vector<std::shared_ptr<Process>> processGroup(int id) {
  vector<std::shared_ptr<Process>> members;
  for (const auto &[memberId, process] : processes) {
    if (groupOf(*process) == id) members.push_back(process);
  }
  return members;
}

/** As in kill(2): a process, the sender's group for 0, all others for -1, and otherwise the group of that number. */
static vector<std::shared_ptr<Process>> targetsOfKill(const Thread &sender, int target) {
  if (const Thread *thread = findThread(target)) return {thread->process};
  if (target > 0 || target == INT_MIN) return {};
  if (target != -1) return processGroup(target == 0 ? groupOf(*sender.process) : -target);
  vector<std::shared_ptr<Process>> others;
  for (const auto &[id, process] : processes) {
    if (id != initId && process != sender.process) others.push_back(process);
  }
  return others;
}

static bool maySignal(const Thread &sender, const Process &target) {
  const Credentials &own = sender.credentials;
  const Credentials::Ids &other = target.threads.front()->credentials.user;
  return sender.process.get() == &target || own.can(CAP_KILL) || other.has(own.user.real) ||
         other.has(own.user.effective);
}

long signalProcesses(Thread &thread, int target, int signal) {
  auto targets = targetsOfKill(thread, target);
  bool isRestricted = std::erase_if(targets, [&](const auto &each) { return !maySignal(thread, *each); }) > 0;
  if (targets.empty()) return isRestricted ? -EPERM : passThrough;
  if (signal == SIGKILL || isRestricted) {
    // One at a time, or they would die in any order.
    for (const auto &process : targets) {
      if (process->id != initId || signal != SIGKILL) sendSignal(*process, signal);
    }
    return 0;
  }
  long result = runOwnCall(thread);
  for (const auto &process : targets) noteSignals(*process);
  return result;
}

long signalThread(Thread &thread, int target, int signal) {
  Thread *receiver = findThread(target);
  if (!receiver || signal == 0) return passThrough;
  if (signal == SIGKILL) return signalProcesses(thread, target, signal);
  long result = runOwnCall(thread);
  if (result == 0) noteThreadSignal(*receiver, signal);
  return result;
}

long waitForSignal(Thread &thread, Address set, Address infoAt, Address timeout) {
  if (auto info = takeSignal(thread, load<SignalSet>(thread, set))) {
    storeIfWanted(thread, infoAt, *info);
    return info->si_signo;
  }
  return hasTimedOut(thread, loadTimeout(thread, timeout)) ? -EAGAIN : park(thread);
}

long openSignalFile(Thread &thread, int fd, Address set, int flags) {
  auto wanted = load<SignalSet>(thread, set);
  if (fd == -1) fd = std::make_shared<SignalFile>()->install(thread, flags);
  auto descriptor = descriptorOf(thread, fd);
  auto *file = descriptor->as<SignalFile>();
  if (!file) return -EINVAL;
  file->wanted = wanted;
  file->processId = thread.process->id;
  file->markUnwritable(*descriptor);
  alertSignalFiles(*thread.process, pendingSignals(thread));
  return fd;
}
