// See watchdog.h.
#include "watchdog.h"

#include <sys/statfs.h>
#include <sys/time.h>

#include "code/loaded-code.h"
#include "setup.h"
#include "tracer.h"

constexpr long watchIntervalUs = 100'000;
constexpr Nanoseconds cpuBeforeSuspicion = 100 * millisecond;
constexpr int looksAsleepMax = 100;
/** Beyond the limit on computing, for finding the loop that is to blame. */
constexpr Nanoseconds cpuForLastLook = second;

/** The real CPU time that the current simulated second has taken. */
static struct {
  long simulatedSecond = 0;
  Nanoseconds used = 0;
} computing;

/** Since the running thread's last call. */
static struct {
  int looks = 0;
  int looksAsleep = 0;
  Nanoseconds cpuTime = 0;
  bool isInterrupted = false;
} stretch;

void startWatchdog() {
  // Without SA_RESTART, the signal interrupts the supervisor's wait for a thread, which then runs the watchdog.
  struct sigaction action {};
  action.sa_handler = [](int) { isWatchdogDue = true; };
  sigaction(SIGALRM, &action, nullptr);
  itimerval interval{{0, watchIntervalUs}, {0, watchIntervalUs}};
  setitimer(ITIMER_REAL, &interval, nullptr);
}

static void maskWatchdog(int how) {
  SignalSet alarm = signalBit(SIGALRM);
  syscall(SYS_rt_sigprocmask, how, &alarm, nullptr, sizeof alarm);
}

WatchdogPause::WatchdogPause() { maskWatchdog(SIG_BLOCK); }
WatchdogPause::~WatchdogPause() { maskWatchdog(SIG_UNBLOCK); }

void noteProgress() { stretch = {}; }

bool isSuspectedOfSpinning() { return std::exchange(stretch.isInterrupted, false); }

/** Since the last call for this process. */
static Nanoseconds newRealCpuTime(Process &process) {
  clockid_t clock = 0;
  timespec time{};
  if (clock_getcpuclockid(process.realId, &clock) != 0 || syscall(SYS_clock_gettime, clock, &time) != 0) return 0;
  Nanoseconds total = time.tv_sec * second + time.tv_nsec;
  return total - std::exchange(process.realCpuTime, total);
}

bool hasComputedTooLong() { return computing.used > setup.computeMax; }

void giveUpOnComputing(const Thread &thread, Address instruction) {
  string place;
  if (!thread.isDead) {
    string name = realProcFile(thread.process->realId, "comm");
    findLoadedCode(*thread.process);
    place = ", last in " + name.substr(0, name.find('\n')) + " at " + describePlace(*thread.process, instruction);
  }
  giveUp(formatted("computes for more than %g s within one simulated second",
                   static_cast<double>(setup.computeMax) / second) +
         place + "; SHOAL_SIM_COMPUTE_SECONDS raises that limit");
}

/** Returns the CPU time since the last look. */
static Nanoseconds checkComputing(const Thread &running) {
  Nanoseconds used = 0;
  for (const auto &[id, process] : processes) used += newRealCpuTime(*process);
  bool isNewSecond = std::exchange(computing.simulatedSecond, now() / second) != now() / second;
  if (isNewSecond && !hasComputedTooLong()) computing.used = 0;
  computing.used += used;
  if (!hasComputedTooLong()) return used;
  if (running.isDead || running.isInCall() || computing.used - setup.computeMax > cpuForLastLook)
    giveUpOnComputing(running, running.registers.instruction());
  ptrace(PTRACE_INTERRUPT, running.realId, 0, 0);
  return used;
}

/** Sums two fields of a file of /proc over all processes. The child of a vfork has only its parent's memory. */
static long memoryBytes(const char *file, const char *privateField, const char *sharedField) {
  long kilobytes = 0;
  for (const auto &[id, process] : processes) {
    if (process->vforkParentId) continue;
    string text = realProcFile(process->realId, file);
    for (const char *field : {privateField, sharedField}) {
      if (const char *line = strstr(text.c_str(), field)) kilobytes += atol(line + strlen(field));
    }
  }
  return kilobytes * 1024;
}

static void checkMemory() {
  // The first figure is cheap, but counts a shared page once for each process.
  if (memoryBytes("status", "RssAnon:", "RssShmem:") <= setup.memoryBytesMax) return;
  if (memoryBytes("smaps_rollup", "Pss_Anon:", "Pss_Shmem:") <= setup.memoryBytesMax) return;
  giveUp(formatted("has outgrown the simulator's limit of %ld MiB of memory", setup.memoryBytesMax >> 20));
}

void runWatchdog(const Thread &running) {
  isWatchdogDue = false;
  // The simulator sends nothing out of turn, so this means that it has gone.
  pollfd link{STDIN_FILENO, POLLIN, 0};
  if (poll(&link, 1, 0) > 0) killAllAndExit(0);
  checkMemory();
  Nanoseconds used = checkComputing(running);
  if (stretch.looks++ == 0 || running.isDead) return;

  // A thread that sleeps in the real kernel has made a blocking call that was let through. Nothing could wake it.
  bool isAsleep = realProcFile(running.realId, "status").find("\nState:\tS") != string::npos;
  stretch.looksAsleep = isAsleep ? stretch.looksAsleep + 1 : 0;
  if (stretch.looksAsleep > looksAsleepMax) {
    giveUp(formatted("waits in system call %ld in a way that isn't simulated", running.registers.call));
  }
  stretch.cpuTime += used;
  if (stretch.cpuTime < cpuBeforeSuspicion || isAsleep || running.isInCall()) return;
  stretch.cpuTime = 0;
  stretch.isInterrupted = true;
  ptrace(PTRACE_INTERRUPT, running.realId, 0, 0);
}
