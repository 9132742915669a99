// The description of the container, which the kernel sends first.
#pragma once

#include <netinet/in.h>

#include "kernel.h"

struct Setup {
  long seed = 0;
  /** The unpacked image, or empty. */
  string image;
  vector<string> command;
  vector<string> environment;
  string workingFolder = "/";
  vector<string> mountTargets;
  vector<string> readOnlyTargets;
  bool isRootReadOnly = false;
  /** Whether the container's own files outlive it. */
  bool keepsFiles = false;
  /** The image's files and folders that earlier starts have moved to the kept layer, folders first. */
  vector<string> adoptedPaths;
  string hostname;
  in_addr_t ip = 0;
  uid_t uid = 0;
  gid_t gid = 0;
  vector<gid_t> groups;
  /** Each is [path on the computer, path in the container]. */
  vector<Value> binds;
  /** Each is [path, text]. */
  vector<Value> files;
  /** Each is [path, uid, gid, set-ID bits]. */
  vector<Value> owners;
  /** What programs write to these files goes to the kernel instead. */
  vector<string> sdkFiles;
  /** Where init/stop-faults.c goes, if anywhere. */
  string stopFaultsPath;
  /** A library's path, and the folders that it moves to. Empty if there is none. */
  vector<string> hiddenLibrary;
  Nanoseconds uptime = 1000 * second;
  /** The real CPU time that one simulated second may take. */
  Nanoseconds computeMax = 20 * second;
  long memoryBytesMax = 2L << 30;
  /** Beyond this, the container clearly exceeds its own memory limit. It is 0 if there is no limit. */
  long memoryExcessBytes = 0;
  long fileBytesMax = 2L << 30;
  size_t threadsMax = 1024;
  /** A thread stalls before one call in this many, or never if it is 0. A later event may change it. */
  unsigned stallOdds = 0;
  /** Those that programs see. Only one thread runs at a time, however many there are. */
  int cpus = 1;
  /** See code/polling-loops.h. */
  vector<CodePlace> pollingPlaces;
  /** Those of them that a program times, and that therefore matter in a process with one thread too. */
  vector<CodePlace> timedPlaces;
  /** Whether breakpoints may survey its code from the start. Otherwise a later event may allow that. */
  bool allowsSurveys = false;
  bool forbidsNewPrivileges = false;
  /** Whether the command runs as the child of init/init.c. */
  bool hasInit = false;
  bool sendsTrace = false;
  /** Whether the kernel hears of the end of the set-up, and of each file that a program opens to read it. */
  bool reportsFiles = false;
  /** The bounding set, as bits. This is Docker's default. */
  uint32_t capabilities = 0xa80425fb;
};

inline Setup setup;

void readSetup(const Value &message);

inline uint64_t cpuMask() { return (uint64_t{1} << setup.cpus) - 1; }
inline string cpuList() { return setup.cpus == 1 ? "0" : "0-" + to_string(setup.cpus - 1); }

constexpr const char *initPath = "/dev/init";

/** The computer that programs see. */
constexpr long shownMemoryBytes = 4L << 30;
constexpr long shownFreeBytes = 3L << 30;
constexpr const char *shownKernelRelease = "6.1.0";
