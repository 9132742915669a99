// The container's processes and threads, and which of them may run.
#pragma once

#include <sys/resource.h>

#include "kernel.h"
#include "processor/processor.h"

class CodeFile;
struct Descriptor;
struct Thread;

/** Every thread really belongs to the user who runs the simulator. This is who it believes it is. */
struct Credentials {
  struct Ids {
    unsigned real = 0;
    unsigned effective = 0;
    unsigned saved = 0;
    bool has(unsigned id) const { return id == real || id == effective || id == saved; }
  };
  Ids user;
  Ids group;
  vector<gid_t> groups;
  /** Sets of capabilities. */
  uint32_t bounding = 0;
  uint32_t permitted = 0;
  uint32_t effective = 0;
  bool keepsCapabilities = false;
  bool forbidsNewPrivileges = false;

  bool can(int capability) const { return effective >> capability & 1; }
  bool isSetId() const { return user.real != user.effective || group.real != group.effective; }
  bool isInGroup(gid_t id) const { return id == group.effective || std::ranges::count(groups, id) > 0; }
};

constexpr unsigned unchangedId = -1;

struct Timer {
  clockid_t clock = CLOCK_MONOTONIC;
  /** By its own clock. */
  Nanoseconds dueAt = never;
  Nanoseconds interval = 0;
  /** Only a timer that was set to a date follows jumps of the wall clock. */
  bool isAbsolute = false;
  sigevent event{};
  long overruns = 0;
};

/** A mapping of an executable or a library. See code/loaded-code.h. */
struct LoadedCode {
  CodeFile *file;
  Address start;
  Address end;
  long offset;
  /** At most this much has become private to the process, for the sake of breakpoints. */
  long copiedBytes = 0;
  /** It has only the breakpoints of timed loops so far, since its process was alone. */
  bool isOnlyTimed = false;

  long offsetOf(Address address) const { return offset + (address - start); }
  Address addressOf(long inFile) const { return start + (inFile - offset); }
};

/** As rt_sigaction takes it. */
struct SignalAction {
  sighandler_t handler = SIG_DFL;
  unsigned long flags = 0;
  Address restorer = 0;
  uint64_t mask = 0;

  bool ignores() const { return handler == SIG_IGN; }
};

/** The time that a thread has spent in a loop that seems to poll. See code/polling-loops.h. */
struct PollingTime {
  Nanoseconds length = 0;
  /** The end of its last pause. */
  Nanoseconds until = 0;
};

/** A shared mapping of a volume's file. */
struct VolumeMapping {
  Address start = 0;
  Address end = 0;
  bool isWritable = false;
  /** Only the device and the inode. */
  struct stat file {};

  bool overlaps(Address from, size_t length) const { return start < from + length && from < end; }
};

/** What a child takes over from its parent. */
struct Inherited {
  mode_t creationMask = 022;
  /** Where chroot has put its root. */
  string rootPrefix;
  int niceness = 0;
  std::map<int, rlimit> pretendedLimits;
  bool hasMappedVolume = false;
  /** Unset whenever they may have changed. */
  std::optional<vector<VolumeMapping>> volumeMappings;
  string auxiliaryVector;
  /** Whether it has mapped memory that other processes may write to. */
  bool sharesMemory = false;
  vector<LoadedCode> code;
  /** When to look for further code. */
  Nanoseconds codeSearchAt = 0;
  /** The action that it has set for SIGTRAP. A breakpoint can make Linux forget that. */
  SignalAction trapAction;
};

struct Process : Inherited {
  /** As the container sees it. Real ids differ between runs, so nothing may be ordered by them. */
  int id = 0;
  pid_t realId = 0;
  int parentId = 0;
  Fd pidfd;
  /** The main thread comes first. */
  vector<Thread *> threads;
  std::map<int, std::shared_ptr<Descriptor>> descriptors;
  /** Those of setitimer have negative keys. */
  std::map<int, Timer> timers;
  Nanoseconds startedAt = 0;
  Nanoseconds cpuTime = 0;
  Nanoseconds realCpuTime = 0;
  /** Its CPU time when its memory was last measured. */
  Nanoseconds measuredCpuTime = 0;
  /** Its name when it last got a fault signal, and the one that it dies of, if any. */
  string faultedName;
  int crashSignal = 0;
  /** When another process last sent it SIGABRT. */
  std::optional<Nanoseconds> toldToAbortAt;
  /** A sample has shown no timed loop, so the next needs two yields in a row. See timed-loops.h. */
  bool hasShortLoops = false;
  /** A signal has interrupted this poll. Go may continue it on another thread. */
  PollingTime interruptedPoll;
  bool isStopped = false;
  int parentDeathSignal = 0;
  int vforkParentId = 0;
  std::optional<int> exitCode;
  std::function<void(int code)> onExit;

  /** Whether anything else can change its memory between two of its system calls. */
  bool canRace() const { return threads.size() > 1 || sharesMemory; }
};

/** The progress of a system call. Its handler runs again whenever its thread is woken. */
struct Attempt {
  int retries = 0;
  std::optional<Nanoseconds> deadline;
  size_t transferred = 0;
  bool hasBegun = false;
  /** Set by whoever completes the call for a parked thread. */
  std::optional<long> result;
  int openedFifo = -1;
};

/** What a parked thread waits for, besides signals. */
struct Wait {
  struct Readiness {
    std::shared_ptr<Descriptor> descriptor;
    short events;
  };
  struct Futex {
    Address address;
    bool isShared;
    uint32_t bits;
  };
  Nanoseconds until = never;
  vector<Readiness> descriptors;
  std::optional<Futex> futex;
  /** For a child, a semaphore or a message queue. */
  bool isForOtherProcess = false;
};

/** See timed-loops.h. */
struct TimedLoop {
  Nanoseconds endsAt = 0;
  /** How often the thread has yielded for its readings of the clock, since its last timed loop. */
  unsigned long yields = 0;
  /** The same, but since its last system call that would end such a loop. */
  int yieldsInRow = 0;
  bool isSampleDue = false;
};

struct Thread {
  /** Where ptrace holds it: outside any call, or before or after the real kernel's part of one. */
  enum class Position { InProgram, CallEntry, CallExit };
  /** A signal such as SIGSEGV, and where it interrupted the thread. */
  struct Fault {
    int signal;
    Address stack;
    Address instruction;
  };

  int id = 0;
  pid_t realId = 0;
  std::shared_ptr<Process> process;
  Credentials credentials;
  /** The mask of CPUs that it has chosen. Only sched_getaffinity shows it, and it has no effect. */
  uint64_t affinity = 0;
  Position position = Position::InProgram;
  /** As they were when the call began. */
  Registers registers;
  /** Of the last call that the supervisor made in this thread. */
  long lastFirstArgument = 0;
  Nanoseconds calledAt = 0;
  Attempt attempt;
  Wait wait;
  /** The last one. */
  std::optional<Fault> fault;
  Nanoseconds cpuTime = 0;
  /** How often in a row it has yielded, and has been found in a waiting loop. */
  int yields = 0;
  int spins = 0;
  PollingTime poll;
  /** Not even a signal wakes it before then. Go would otherwise end each hold or pause by trying to preempt it. */
  Nanoseconds heldUntil = 0;
  TimedLoop timedLoop;
  bool mayHaveSignal = true;
  bool isReady = false;
  bool awaitsVfork = false;
  bool isExiting = false;
  bool isDead = false;

  bool isInCall() const { return position != Position::InProgram; }
};

constexpr int initId = 1;

inline std::map<int, std::shared_ptr<Thread>> threads;
inline std::map<int, std::shared_ptr<Process>> processes;
inline vector<Thread *> readyThreads;
/** These are ready too, and run before any other. */
inline vector<Thread *> urgentThreads;

/** A thread without a creator is the supervisor's own child. */
Thread &addThread(pid_t realId, const Thread *creator, bool isNewProcess);
void removeThread(Thread &thread);
Thread *findThread(int id);
/** Makes it ready, unless it is stopped, held or waits for a vfork. Waking a parked thread for nothing is harmless. */
void wake(Thread &thread);
/** Also runs it before the threads that the seed would pick. */
void wakeFirst(Thread &thread);
void makeUnready(Thread &thread);
/** Ends a parked thread's call with this result, so that its handler doesn't run again. */
void completeCall(Thread &thread, long result);
/** Adds to the simulated CPU clocks of the thread and its process. */
void spendCpu(Thread &thread, Nanoseconds time);

/** The computer's own /proc, which no program can reach. */
inline Fd realProc;
string realProcFile(pid_t realId, const string &name);
/** The last number on a line of /proc/PID/status. */
unsigned long statusField(const string &status, const string &name, int base = 10);
