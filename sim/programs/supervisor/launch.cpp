// See launch.h.
#include "launch.h"

#include <elf.h>
#include <linux/capability.h>
#include <sys/personality.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/shm.h>

#include "container.h"
#include "dispatch.h"
#include "files/inodes.h"
#include "program-memory.h"
#include "setup.h"
#include "tracer.h"

constexpr unsigned char vdsoImage[] = {
#include "vdso.inc"
};
static_assert(sizeof vdsoImage <= clockPageOffset);

static int vdsoSegment;
static std::map<InodeKey, Output> outputs;

void shareVdso() {
  vdsoSegment = must(shmget(IPC_PRIVATE, clockPageOffset + pageBytes, 0777), "share the clock");
  auto *start = static_cast<char *>(shmat(vdsoSegment, nullptr, 0));
  must(reinterpret_cast<long>(start), "map the clock");
  memcpy(start, vdsoImage, sizeof vdsoImage);
  clockPage = new (start + clockPageOffset) ClockPage(*clockPage);
}

const Output *outputAt(const struct stat &status) {
  auto found = outputs.find(keyOf(status));
  return found == outputs.end() ? nullptr : &found->second;
}

struct Pipe {
  Fd readEnd;
  Fd writeEnd;
};

static Pipe makePipe() {
  int ends[2];
  must(pipe2(ends, O_CLOEXEC), "make a pipe");
  return {Fd(ends[0]), Fd(ends[1])};
}

static Fd openOutput(int stream, const Printer &print) {
  Pipe ends = makePipe();
  struct stat status {};
  fstat(ends.readEnd, &status);
  outputs[keyOf(status)] = {std::move(ends.readEnd), stream, print};
  return std::move(ends.writeEnd);
}

/** A pipe hangs up once no process has its write end. Probes start commands all the time, so these would pile up. */
static void forgetClosedOutputs() {
  std::erase_if(outputs, [](const auto &entry) {
    pollfd end{entry.second.readEnd, 0, 0};
    return poll(&end, 1, 0) > 0;
  });
}

static vector<char *> pointersTo(const vector<string> &texts) {
  vector<char *> pointers;
  for (const string &text : texts) pointers.push_back(const_cast<char *>(text.c_str()));
  pointers.push_back(nullptr);
  return pointers;
}

/** The computer's own hard limit can't be raised, and so caps both. */
static void setLimit(int resource, rlim_t soft, rlim_t hard) {
  rlimit limit{};
  getrlimit(resource, &limit);
  limit = {std::min(soft, limit.rlim_max), std::min(hard, limit.rlim_max)};
  setrlimit(resource, &limit);
}

/** The supervisor checks permissions for the pretended users, so the real kernel must not. */
static bool dropCapabilities() {
  for (int capability = 0; prctl(PR_CAPBSET_READ, capability) >= 0; capability++) {
    bool isKept = capability == CAP_DAC_OVERRIDE || capability == CAP_SYS_CHROOT;
    if (!isKept && prctl(PR_CAPBSET_DROP, capability) != 0) return false;
  }
  return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0;
}

constexpr char mountingProc[] = "mount /proc";

/** In the new child. Returns what it could not do, if anything. */
static const char *confineSelf(bool isFirst) {
  if (isFirst && !mountProc()) return mountingProc;
  if (chdir(setup.workingFolder.c_str()) != 0 && chdir("/") != 0) return "enter the working directory";
  if (setsid() < 0 || close_range(STDERR_FILENO + 1, ~0U, CLOSE_RANGE_CLOEXEC) != 0) return "detach a process";
  umask(Inherited().creationMask);
  for (int number = 1; number < NSIG; number++) signal(number, SIG_DFL);
  setLimit(RLIMIT_STACK, 8 << 20, RLIM_INFINITY);
  setLimit(RLIMIT_NOFILE, 16384, 65536);
  // Unlike 0, a limit of 1 also keeps a dump from the computer's crash reporter.
  setLimit(RLIMIT_CORE, 1, 1);
  // Addresses decide the order of many hash tables, so they must be the same in every run.
  if (personality(ADDR_NO_RANDOMIZE) < 0) return "turn off address randomization";
  // Whether a page is huge depends on the computer's other programs, and would change the measure of memory.
  if (prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0) != 0) return "turn off huge pages";
  if (!dropCapabilities()) return "drop capabilities";
  if (!trapCounter()) return "trap the CPU's counter";
  return installFilter() ? nullptr : "install a seccomp filter";
}

/** The child is a copy of the supervisor, so the pointer is valid in both. It is null if only execve failed. */
struct LaunchFailure {
  const char *action;
  int error;
};

[[noreturn]] static void becomeCommand(const vector<string> &command, bool isFirst, int failures) {
  auto arguments = pointersTo(command);
  auto variables = pointersTo(setup.environment);
  const char *action = confineSelf(isFirst);
  environ = variables.data();
  if (!action) execvp(command.empty() ? "" : arguments[0], arguments.data());
  LaunchFailure failure{action, errno};
  bool isReported = write(failures, &failure, sizeof failure) > 0;
  _exit(isReported && failure.error == ENOENT ? 127 : 126);
}

/** A command that can't be executed is the program's failure, and is printed. Any earlier step is the simulator's. */
static void reportLaunchFailure(int failures, const vector<string> &command, const Printer &print) {
  LaunchFailure failure{};
  if (read(failures, &failure, sizeof failure) != sizeof failure) return;
  errno = failure.error;
  if (kernel::checkedFeature && failure.action == mountingProc) kernel::checkedFeature = "proc";
  if (failure.action) must(-1, failure.action);
  print(STDERR_FILENO, formatted("exec %s: %s\n", command.empty() ? "" : command[0].c_str(), strerror(failure.error)));
}

/** No other thread runs meanwhile, so none sees a process that still has the supervisor's descriptors. */
static void runUntilExec(Thread &thread) {
  awaitStop(thread);
  if (thread.id == initId) sealContainer();
  while (thread.process->auxiliaryVector.empty()) runToNextCall(thread);
}

int launch(const vector<string> &command, const Printer &print, const std::function<void(int)> &onExit) {
  forgetClosedOutputs();
  Fd streams[] = {Fd(must(open("/dev/null", O_RDWR), "open /dev/null")), openOutput(STDOUT_FILENO, print),
                  openOutput(STDERR_FILENO, print)};
  Pipe gate = makePipe();
  Pipe failures = makePipe();
  pid_t realId = must(fork(), "start a process");
  if (realId == 0) {
    for (int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) dup2(streams[fd], fd);
    // If the supervisor dies before it traces this process, the gate closes.
    gate.writeEnd = Fd();
    char opened = 0;
    if (read(gate.readEnd, &opened, 1) != 1) _exit(126);
    becomeCommand(command, processes.empty(), failures.writeEnd);
  }
  failures.writeEnd = Fd();
  long options = PTRACE_O_EXITKILL | PTRACE_O_TRACESECCOMP | PTRACE_O_TRACESYSGOOD | PTRACE_O_TRACEEXEC |
                 PTRACE_O_TRACECLONE | PTRACE_O_TRACEFORK | PTRACE_O_TRACEVFORK;
  must(ptrace(PTRACE_SEIZE, realId, 0, options), "trace a process");
  auto thread = threads.at(addThread(realId, nullptr, true).id);
  must(write(gate.writeEnd, "", 1), "release a process");
  try {
    runUntilExec(*thread);
    thread->process->onExit = onExit;
  } catch (ThreadEnded) {
    reportLaunchFailure(failures.readEnd, command, print);
    onExit(thread->process->exitCode.value());
  }
  return thread->id;
}

/**
 * The C library takes its stack canary, the vDSO's address and its user from this vector, and not from system calls.
 */
static void rewriteAuxiliaryVector(const Thread &thread, Address stack) {
  // The stack holds the number of arguments, then the arguments and the environment, each ended by a null.
  Address at = stack + sizeof(long) * (load<long>(thread, stack) + 2);
  while (load<long>(thread, at) != 0) at += sizeof(long);
  at += sizeof(long);
  string rewritten;
  for (Elf64_auxv_t entry{AT_IGNORE, {}}; entry.a_type != AT_NULL; rewritten += bytesOf(entry)) {
    entry = load<Elf64_auxv_t>(thread, at + rewritten.size());
    uint64_t &value = entry.a_un.a_val;
    switch (entry.a_type) {
      case AT_RANDOM: storeBytes(thread, value, dataRandom.bytes(16)); break;
      case AT_SYSINFO_EHDR: value = vdsoAddress; break;
      case AT_SECURE: value = thread.credentials.isSetId(); break;
      case AT_UID: value = thread.credentials.user.real; break;
      case AT_EUID: value = thread.credentials.user.effective; break;
      case AT_GID: value = thread.credentials.group.real; break;
      case AT_EGID: value = thread.credentials.group.effective; break;
      default: value = withoutHiddenFeatures(entry.a_type, value);
    }
  }
  storeBytes(thread, at, rewritten);
  thread.process->auxiliaryVector = rewritten;
}

void prepareProgram(Thread &thread) {
  if (!runs64BitProgram(thread)) giveUp("starts a 32-bit program, which the simulator can't run");
  rewriteAuxiliaryVector(thread, registersOf(thread).stack());
  runCallsBetweenInstructions(thread, [&] {
    if (runCall(thread, SYS_shmat, {vdsoSegment, vdsoAddress, SHM_EXEC}) != vdsoAddress)
      giveUp("can't run, because the simulator could not map its clock");
    prepareProcessor(thread);
  });
}
