// Runs one container of Linux programs for the simulated kernel. See docs/internals/supervisor.md.
// With --check, it only finds out whether this computer allows that.
//
// The supervisor and the simulated kernel take turns, and so only one container of the whole simulation runs at a time.
// A turn goes like this:
//
//   1. The kernel answers the last `wait` with the simulated time and the events since: data on a socket, a finished
//      sync, a signal, or another container's changes to a volume.
//   2. The supervisor applies those events, which may wake threads.
//   3. It runs threads until all are parked, or until they are a millisecond ahead of the kernel (scheduler.h).
//   4. It hands over what other containers may see, such as locks and stores to mapped files.
//   5. It calls `wait` with the time of its next timer. The kernel then runs the rest of the world.
//
// Whatever a program can observe follows from the seed and from these events. That is why a run repeats.

#include <glob.h>
#include <sched.h>
#include <sys/mman.h>
#include <sys/ptrace.h>
#include <sys/resource.h>

#include "calls/locks.h"
#include "calls/mappings.h"
#include "calls/signals.h"
#include "code/breakpoints.h"
#include "container.h"
#include "files/inodes.h"
#include "files/volumes.h"
#include "launch.h"
#include "memory-limit.h"
#include "network/tcp.h"
#include "scheduler.h"
#include "setup.h"
#include "trace.h"
#include "watchdog.h"

/** The processes of the commands that the kernel has asked for, by request. */
static std::map<long, int> execs;

static void startExec(long request, const vector<string> &command) {
  auto print = [request](int stream, const string &data) {
    if (execs.contains(request)) kernel::notify({"execOutput", request, stream, kernel::bytes(data)});
  };
  auto onExit = [request](int code) {
    execs.erase(request);
    kernel::notify({"execDone", request, code});
  };
  execs[request] = 0;
  int id = launch(command, print, onExit);
  if (execs.contains(request)) execs[request] = id;
}

static void killExec(long request) {
  if (!execs.contains(request)) return;
  for (const auto &process : processGroup(execs[request])) killProcess(*process);
}

/** Answers like a command that prints the matching files, each after `x` if it is executable, or else after `-`. */
static void listFiles(long request, const string &pattern) {
  glob_t found{};
  glob(pattern.c_str(), 0, nullptr, &found);
  for (size_t index = 0; index < found.gl_pathc; index++) {
    string path = found.gl_pathv[index];
    mode_t mode = locate(path, true).status.st_mode;
    string entry = ((mode & 0111) ? "x" : "-") + path;
    if (!S_ISDIR(mode)) kernel::notify({"execOutput", request, STDOUT_FILENO, kernel::bytes(entry)});
  }
  globfree(&found);
  kernel::notify({"execDone", request, 0});
}

static void handleEvent(const Value &event) {
  const string &type = event[0].text;
  if (type == "done") kernel::finishRequest(event[1].integer(), event[2]);
  else if (type == "signal") sendSignal(*processes.at(initId), signalNumber(event[1]));
  else if (type == "exec") startExec(event[1].integer(), event[2].texts());
  else if (type == "listFiles") listFiles(event[1].integer(), event[2].text);
  else if (type == "killExec") killExec(event[1].integer());
  else if (type == "changed") refreshVolumes(event[1].list);
  else if (type == "stallOdds") setup.stallOdds = event[1].integer();
  else if (type == "allowSurveys") allowSurveys();
  else if (type == "breakAt") breakAt({event[1].text, event[2].integer()});
  else if (type == "mounted") recheckSharing();
  else if (type == "locks") holdForeignLocks(event[1].integer(), event[2].texts());
  else if (type != "timer") handleSocketEvent(event);
}

static void takeTurn() {
  Nanoseconds next = runThreads();
  measureMemory(readyThreads.empty());
  next = std::min(next, writeBackMappings());
  publishLocks();
  TcpSocket::publishUnread();
  Word timerMs = next >= never ? Word() : Word(static_cast<double>(next) / millisecond);
  Value answer = kernel::call({"wait", timerMs, flushTrace()});
  if (answer[0].tag == Value::Text) return handleEvent(answer);
  for (const Value &event : answer.list) handleEvent(event);
}

static void prepareSelf() {
  // Ctrl-C is for the simulator, whose end closes the link.
  setpgid(0, 0);
  signal(SIGPIPE, SIG_IGN);
  rlimit files{};
  getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  setrlimit(RLIMIT_NOFILE, &files);
  // Only one thread runs at a time, and handing over is much quicker within a core.
  cpu_set_t core{};
  CPU_SET(sched_getcpu(), &core);
  sched_setaffinity(0, sizeof core, &core);
}

[[noreturn]] static void exitContainer(int code) {
  writeAllMappedPages();
  TcpSocket::publishUnread();
  kernel::lastCall({"exit", code, flushTrace()});
}

[[noreturn]] static void runContainer() {
  prepareSelf();
  readSetup(kernel::receive());
  scheduleRandom.state = setup.seed;
  dataRandom.state = scheduleRandom.next();
  clockPage->monotonicOffset = setup.uptime;
  // Any answer tells the time.
  kernel::call({"flush"});
  containerCreatedAt = wallTime();
  enterNamespaces();
  enterRoot();
  mountVolumes();
  if (setup.reportsFiles) kernel::notify({"isSetUp"});
  shareVdso();
  trapInstructions();
  startWatchdog();
  if (setup.allowsSurveys) allowSurveys();
  auto print = [](int stream, const string &data) { kernel::notify({"print", stream, kernel::bytes(data)}); };
  if (setup.hasInit) setup.command.insert(setup.command.begin(), initPath);
  launch(setup.command, print, exitContainer);
  for (;;) takeTurn();
}

[[noreturn]] static void checkComputer() {
  // An emulator of another processor fails the next steps too, with errors that point elsewhere.
  kernel::checkedFeature = "emulator";
  if (ptrace(PTRACE_CONT, getpid(), 0, 0) < 0 && errno == ENOSYS) must(-1, "use ptrace");
  kernel::checkedFeature = "addresses";
  auto *clockAddress = reinterpret_cast<void *>(vdsoAddress);
  // cppcheck-suppress invalidFunctionArg ; an anonymous mapping has no descriptor
  void *page = mmap(clockAddress, pageBytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED_NOREPLACE, -1, 0);
  if (page == MAP_FAILED && errno == ENOMEM) must(-1, "map the simulated clock");
  kernel::checkedFeature = "namespaces";
  enterNamespaces();
  kernel::checkedFeature = "mounts";
  enterRoot();
  kernel::checkedFeature = "ptrace";
  auto ignoreOutput = [](int, const string &) {};
  launch({"/nothing"}, ignoreOutput, [](int) {});
  killAllAndExit(0);
}

int main(int count, char **arguments) {
  try {
    if (count == 2 && strcmp(arguments[1], "--check") == 0) checkComputer();
    runContainer();
  } catch (const CallError &error) {
    giveUp(string("can't run, because its supervisor failed: ") + strerror(error.code));
  } catch (const std::exception &error) {
    giveUp(string("can't run, because its supervisor failed: ") + error.what());
  }
}
