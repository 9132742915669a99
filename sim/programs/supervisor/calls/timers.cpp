// See timers.h.
#include "timers.h"

#include <sys/time.h>

#include "clocks.h"
#include "signals.h"

constexpr size_t timersPerProcessMax = 4096;
/** Linux's default. It keeps a timer with a tiny interval from taking all turns. */
constexpr Nanoseconds timerSlack = 50 * microsecond;

/** A timer on any CPU clock follows that of its whole process. */
static Nanoseconds clockOf(const Timer &timer, const Process *process) {
  if (process && isCpuClock(timer.clock)) return process->cpuTime;
  return timer.isAbsolute ? readClock(timer.clock) : now();
}

/** An armed timer never shows 0, which would mean that it is off. */
static Nanoseconds remainingTime(const Timer &timer, const Process *process) {
  return timer.dueAt == never ? 0 : std::max(microsecond, timer.dueAt - clockOf(timer, process));
}

static void arm(Timer &timer, const Process *process, Nanoseconds value, Nanoseconds interval, bool isAbsolute) {
  if (value < 0 || interval < 0) fail(EINVAL);
  timer.isAbsolute = isAbsolute;
  timer.interval = interval;
  Nanoseconds start = isAbsolute ? 0 : clockOf(timer, process);
  timer.dueAt = value == 0 ? never : std::min(never, start + value);
}

/** Returns how often it has expired, and brings `next` forward to when it does so again. */
static long expire(Timer &timer, const Process *process, Nanoseconds &next) {
  Nanoseconds time = clockOf(timer, process);
  long count = 0;
  if (timer.dueAt <= time) {
    count = timer.interval == 0 ? 1 : 1 + (time - timer.dueAt) / timer.interval;
    timer.dueAt = timer.interval == 0 ? never : std::min(never, timer.dueAt + count * timer.interval);
  }
  if (timer.dueAt != never && !isCpuClock(timer.clock))
    next = std::min(next, now() + std::max(timerSlack, timer.dueAt - time));
  return count;
}

struct TimerFile;
static vector<TimerFile *> timerFiles;

struct TimerFile : VirtualFile {
  Timer timer;
  uint64_t expirations = 0;

  TimerFile() { timerFiles.push_back(this); }
  ~TimerFile() override { std::erase(timerFiles, this); }

  long read(Thread &thread, const Descriptor &descriptor, Transfer &transfer) override {
    if (transfer.buffers.size() < sizeof expirations) return -EINVAL;
    if (expirations == 0) return -EAGAIN;
    markUnreadable(descriptor);
    return transfer.buffers.scatter(thread, 0, bytesOf(std::exchange(expirations, 0)));
  }
};

static void signalExpiry(Process &process, int id, Timer &timer, long count) {
  const sigevent &event = timer.event;
  if (id < 0) return sendSignal(process, event.sigev_signo);
  bool isForThread = event.sigev_notify == SIGEV_THREAD_ID;
  Thread *target = findThread(isForThread ? event._sigev_un._tid : process.id);
  if (event.sigev_notify == SIGEV_NONE || !target) return;
  // A timer has at most one signal queued. Further expiries count as overruns.
  auto isOwn = [id](const siginfo_t &each) { return each.si_code == SI_TIMER && each.si_timerid == id; };
  if (std::ranges::any_of(queuedSignals(*target), isOwn)) {
    timer.overruns += count;
    return;
  }
  timer.overruns = count - 1;
  siginfo_t info{};
  info.si_signo = event.sigev_signo;
  info.si_code = SI_TIMER;
  info.si_timerid = id;
  info.si_overrun = timer.overruns;
  info.si_value = event.sigev_value;
  queueSignal(*target, isForThread, info);
}

Nanoseconds fireTimers() {
  Nanoseconds next = never;
  // A timer's signal may kill its process, which would change the map during the loop.
  vector<std::shared_ptr<Process>> owners;
  for (const auto &[id, process] : processes) {
    if (!process->timers.empty()) owners.push_back(process);
  }
  for (const auto &process : owners) {
    for (auto &[id, timer] : process->timers) {
      if (long count = expire(timer, process.get(), next)) signalExpiry(*process, id, timer, count);
    }
  }
  for (TimerFile *file : timerFiles) {
    long count = expire(file->timer, nullptr, next);
    if (count > 0 && file->expirations == 0) file->markReadable();
    file->expirations += count;
  }
  return next;
}

/** Creates it on first use. `alarm` shares the one for real time. */
static Timer &intervalTimer(Process &process, int which) {
  constexpr int signals[] = {SIGALRM, SIGVTALRM, SIGPROF};
  if (which < ITIMER_REAL || which > ITIMER_PROF) fail(EINVAL);
  Timer &timer = process.timers[-1 - which];
  timer.clock = which == ITIMER_REAL ? CLOCK_MONOTONIC : CLOCK_PROCESS_CPUTIME_ID;
  timer.event.sigev_signo = signals[which];
  return timer;
}

long setAlarm(Thread &thread, unsigned seconds) {
  Timer &timer = intervalTimer(*thread.process, ITIMER_REAL);
  Nanoseconds left = remainingTime(timer, nullptr);
  arm(timer, nullptr, seconds * second, 0, false);
  return (left + second - 1) / second;
}

long setIntervalTimer(Thread &thread, int which, std::optional<Address> value, Address old) {
  Process *process = thread.process.get();
  Timer &timer = intervalTimer(*process, which);
  itimerval before{toTimeval(timer.interval), toTimeval(remainingTime(timer, process))};
  if (value) {
    auto wanted = *value ? load<itimerval>(thread, *value) : itimerval{};
    arm(timer, process, fromTimeval(wanted.it_value), fromTimeval(wanted.it_interval), false);
  }
  storeIfWanted(thread, old, before);
  return 0;
}

static long setTimer(const Thread &thread, Timer &timer, int flags, std::optional<Address> value, Address old) {
  const Process *process = thread.process.get();
  itimerspec before{toTimespec(timer.interval), toTimespec(remainingTime(timer, process))};
  if (value) {
    auto wanted = load<itimerspec>(thread, *value);
    arm(timer, process, toNanoseconds(wanted.it_value), toNanoseconds(wanted.it_interval), flags & TIMER_ABSTIME);
  }
  storeIfWanted(thread, old, before);
  return 0;
}

long createPosixTimer(Thread &thread, clockid_t clock, Address event, Address idAt) {
  auto &timers = thread.process->timers;
  if (timers.size() >= timersPerProcessMax) return -EAGAIN;
  readClock(clock, &thread);
  int id = 0;
  while (timers.contains(id)) id++;
  Timer timer{clock};
  timer.event.sigev_signo = SIGALRM;
  timer.event.sigev_value.sival_int = id;
  if (event) timer.event = load<sigevent>(thread, event);
  bool hasSignal = timer.event.sigev_signo > 0 && timer.event.sigev_signo < NSIG;
  if (!hasSignal && timer.event.sigev_notify != SIGEV_NONE) return -EINVAL;
  store(thread, idAt, id);
  timers[id] = timer;
  return 0;
}

static Timer &posixTimer(const Thread &thread, int id) {
  if (id < 0 || !thread.process->timers.contains(id)) fail(EINVAL);
  return thread.process->timers[id];
}

long setPosixTimer(Thread &thread, int id, int flags, std::optional<Address> value, Address old) {
  return setTimer(thread, posixTimer(thread, id), flags, value, old);
}

long getTimerOverruns(Thread &thread, int id) { return std::min<long>(posixTimer(thread, id).overruns, INT_MAX); }

long deletePosixTimer(Thread &thread, int id) { return id >= 0 && thread.process->timers.erase(id) ? 0 : -EINVAL; }

long createTimerFile(Thread &thread, clockid_t clock, int flags) {
  if (clock != CLOCK_REALTIME && clock != CLOCK_MONOTONIC && clock != CLOCK_BOOTTIME) return -EINVAL;
  auto file = std::make_shared<TimerFile>();
  file->timer.clock = clock;
  long fd = file->install(thread, flags);
  file->markUnwritable(*descriptorOf(thread, fd));
  return fd;
}

long setTimerFile(Thread &thread, int fd, int flags, std::optional<Address> value, Address old) {
  auto descriptor = descriptorOf(thread, fd);
  auto *file = descriptor->as<TimerFile>();
  if (!file) return -EINVAL;
  if (value && std::exchange(file->expirations, 0) > 0) file->markUnreadable(*descriptor);
  return setTimer(thread, file->timer, flags, value, old);
}
