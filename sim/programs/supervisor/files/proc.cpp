// See proc.h.
#include "proc.h"

#include <sys/sysmacros.h>

#include "../network/interfaces.h"
#include "../setup.h"
#include "inodes.h"

/** What every process seems to use. */
constexpr long shownVirtualBytes = 256 << 20;
constexpr long shownResidentBytes = 16 << 20;

constexpr std::pair<const char *, const char *> fixedProcFiles[] = {
    {"cmdline", "\n"},
    {"diskstats", ""},
    {"filesystems", "\text4\nnodev\toverlay\nnodev\tproc\nnodev\ttmpfs\n"},
    {"loadavg", "0.00 0.00 0.00 1/1 1\n"},
    {"swaps", "Filename\tType\tSize\tUsed\tPriority\n"},
    {"vmstat", "pswpin 0\npswpout 0\n"},
    {"sys/fs/file-max", "1048576\n"},
    {"sys/fs/nr_open", "1048576\n"},
    {"sys/fs/pipe-max-size", "1048576\n"},
    {"sys/kernel/cap_last_cap", "40\n"},
    {"sys/kernel/ngroups_max", "65536\n"},
    {"sys/kernel/ostype", "Linux\n"},
    {"sys/kernel/pid_max", "4194304\n"},
    {"sys/kernel/random/entropy_avail", "256\n"},
    {"sys/kernel/threads-max", "65536\n"},
    {"sys/net/core/somaxconn", "4096\n"},
    {"sys/net/ipv4/ip_local_port_range", "32768\t60999\n"},
    {"sys/vm/max_map_count", "262144\n"},
    {"sys/vm/overcommit_memory", "1\n"},
    {"sys/vm/swappiness", "0\n"},
};

/** The JVM looks for its memory limit only if all of these are enabled. */
constexpr const char *cgroupControllers =
    "#subsys_name\thierarchy\tnum_cgroups\tenabled\n"
    "cpuset\t0\t1\t1\ncpu\t0\t1\t1\ncpuacct\t0\t1\t1\nmemory\t0\t1\t1\npids\t0\t1\t1\n";

vector<Mapping> mappingsOf(int processId) {
  vector<Mapping> mappings;
  for (const string &line : linesOf(contentsOf("/proc/" + to_string(processId) + "/maps"))) {
    Mapping mapping;
    char permissions[5] = {};
    unsigned long offset = 0;
    unsigned deviceMajor = 0;
    unsigned deviceMinor = 0;
    int nameAt = 0;
    sscanf(line.c_str(), "%lx-%lx %4s %lx %x:%x %lu %n", &mapping.start, &mapping.end, permissions, &offset,
           &deviceMajor, &deviceMinor, &mapping.file.st_ino, &nameAt);
    mapping.permissions = permissions;
    mapping.offset = offset;
    mapping.file.st_dev = makedev(deviceMajor, deviceMinor);
    mapping.name = line.substr(nameAt);
    mappings.push_back(mapping);
  }
  return mappings;
}

/** The addresses are real, and repeat because randomization is off. Devices and inode numbers are replaced. */
static string describeMappings(int id, const char *details) {
  string text;
  for (const Mapping &each : mappingsOf(id)) {
    bool isFile = each.file.st_ino != 0;
    text += formatted("%08lx-%08lx %s %08lx 00:%02d %lu %s\n%s", each.start, each.end, each.permissions.c_str(),
                      each.offset, isFile, isFile ? shownInodeNumber(keyOf(each.file)) : 0, each.name.c_str(), details);
  }
  return text;
}

static string describeMounts(bool isDetailed) {
  vector<std::pair<string, const char *>> mounts{
      {"/", "overlay"}, {"/proc", "proc"}, {"/dev", "tmpfs"}, {"/dev/shm", "tmpfs"}};
  for (const string &target : setup.mountTargets) {
    if (target != "/dev/shm") mounts.emplace_back(target, "ext4");
  }
  if (setup.memoryExcessBytes) mounts.emplace_back("/sys/fs/cgroup", "cgroup2");
  string text;
  int number = 0;
  for (const auto &[target, type] : mounts) {
    number++;
    if (isDetailed) text += formatted("%d 1 0:%d / %s rw - %s %s rw\n", number, number, target.c_str(), type, type);
    else text += formatted("%s %s %s rw 0 0\n", type, target.c_str(), type);
  }
  return text;
}

/** The real state would be a tracing stop. A process without threads has yet to be reaped. */
static const char *stateOf(const Thread *thread) {
  if (!thread) return "Z (zombie)";
  return thread->process->isStopped ? "T (stopped)" : "S (sleeping)";
}

static string describeStat(int id, const string &real) {
  const Thread *thread = findThread(id);
  size_t nameEnd = real.rfind(')');
  if (nameEnd == string::npos) fail(ESRCH);
  string fields = real.substr(nameEnd + 2);
  std::ranges::replace(fields, ' ', '\n');
  string text = real.substr(0, nameEnd + 1);
  // As proc(5) numbers them. Ids, the number of threads and addresses are the same in every run.
  int number = 2;
  for (const string &field : linesOf(fields)) {
    text += ' ';
    switch (++number) {
      case 3: text += stateOf(thread)[0]; break;
      case 4 ... 8:
      case 20:
      case 25 ... 28:
      case 45 ... 51: text += field; break;
      case 14: text += to_string(thread ? thread->process->cpuTime / clockTick : 0); break;
      case 22: text += to_string(thread ? thread->process->startedAt / clockTick : 0); break;
      case 23: text += to_string(shownVirtualBytes); break;
      case 24: text += to_string(shownResidentBytes / memoryPageBytes); break;
      default: text += '0';
    }
  }
  return text + "\n";
}

/** Keeps the real lines that repeat, and makes up the users, memory and CPUs. */
static string describeStatus(int id, const string &real) {
  const Thread *thread = findThread(id);
  Credentials who = thread ? thread->credentials : Credentials();
  string text = keepLines(real, {"Name:", "Umask:"}) + "State:\t" + stateOf(thread) + "\n";
  text += keepLines(real, {"Tgid:", "Pid:", "PPid:"}) + "TracerPid:\t0\n";
  for (const auto &[name, ids] : {std::pair{"Uid", who.user}, {"Gid", who.group}}) {
    text += formatted("%s:\t%u\t%u\t%u\t%u\n", name, ids.real, ids.effective, ids.saved, ids.effective);
  }
  text += formatted("VmSize:\t%ld kB\nVmRSS:\t%ld kB\n", shownVirtualBytes >> 10, shownResidentBytes >> 10);
  text += keepLines(real, {"NSpid:", "Threads:", "SigPnd:", "ShdPnd:", "SigBlk:", "SigIgn:", "SigCgt:"});
  text += formatted("CapInh:\t%016x\nCapPrm:\t%016x\nCapEff:\t%016x\nCapBnd:\t%016x\nCapAmb:\t%016x\n", 0,
                    who.permitted, who.effective, who.bounding, 0);
  text += formatted("Cpus_allowed:\t%lx\nCpus_allowed_list:\t%s\n", cpuMask(), cpuList().c_str());
  return text + "voluntary_ctxt_switches:\t0\nnonvoluntary_ctxt_switches:\t0\n";
}

/** Only listed files exist, so that a newer kernel's can't bring in anything that differs between runs. */
static string processFile(int id, const string &name, const string &path) {
  for (const char *harmless : {"cmdline", "comm", "environ", "limits", "children", "net/dev"}) {
    if (name == harmless) return contentsOf(path);
  }
  if (name == "stat") return describeStat(id, contentsOf(path));
  if (name == "status") return describeStatus(id, contentsOf(path));
  if (name == "statm")
    return formatted("%ld %ld 0 0 0 0 0\n", shownVirtualBytes / memoryPageBytes, shownResidentBytes / memoryPageBytes);
  if (name == "maps") return describeMappings(id, "");
  // On arm64, Redis takes a forked page that isn't shared and dirty for a bug of the kernel, and refuses to start.
  if (name == "smaps") return describeMappings(id, "Rss: 0 kB\nPss: 0 kB\nShared_Dirty: 4 kB\nPrivate_Dirty: 0 kB\n");
  if (name == "mounts" || name == "mountinfo") return describeMounts(name == "mountinfo");
  if (name == "auxv" && findThread(id)) return findThread(id)->process->auxiliaryVector;
  if (name == "cgroup") return "0::/\n";
  if (name == "oom_score_adj" || name == "coredump_filter") return "0\n";
  if (name == "uid_map" || name == "gid_map") return "0 0 4294967295\n";
  if (name == "io")
    return "rchar: 0\nwchar: 0\nsyscr: 0\nsyscw: 0\nread_bytes: 0\nwrite_bytes: 0\ncancelled_write_bytes: 0\n";
  if (name == "net/tcp") return describeSockets(AF_INET, SOCK_STREAM);
  if (name == "net/tcp6") return describeSockets(AF_INET6, SOCK_STREAM);
  if (name == "net/udp") return describeSockets(AF_INET, SOCK_DGRAM);
  if (name == "net/udp6") return describeSockets(AF_INET6, SOCK_DGRAM);
  if (name == "net/route") return describeRoutes();
  // .NET reads it to list the interfaces. No IPv6 address can be reached but ::1, which needs no route.
  if (name == "net/ipv6_route") return "";
  fail(ENOENT);
}

static string uuidFrom(Random random) {
  auto digits = [&](int count) { return formatted("%016lx", random.next()).substr(0, count); };
  string text = digits(8);
  text += "-" + digits(4);
  text += "-4" + digits(3);
  text += "-8" + digits(3);
  return text + "-" + digits(12) + "\n";
}

/** `name` is the path below /proc. */
static string systemFile(const string &name) {
  for (const auto &[known, text] : fixedProcFiles) {
    if (name == known) return text;
  }
  long ticks = uptime() / clockTick;
  long bootSeconds = (wallTime() - uptime()) / second;
  if (name == "cgroups" && setup.memoryExcessBytes) return cgroupControllers;
  if (name == "cpuinfo") return describeCpu();
  if (name == "uptime") return formatted("%ld.%02ld 0.00\n", ticks / 100, ticks % 100);
  if (name == "version") return formatted("Linux version %s\n", shownKernelRelease);
  if (name == "sys/kernel/osrelease") return formatted("%s\n", shownKernelRelease);
  if (name == "sys/kernel/hostname") return setup.hostname + "\n";
  if (name == "sys/kernel/random/uuid") return uuidFrom({dataRandom.next()});
  if (name == "sys/kernel/random/boot_id") return uuidFrom({static_cast<uint64_t>(bootSeconds)});
  if (name == "stat") {
    string text = formatted("cpu  0 0 0 %ld 0 0 0 0 0 0\n", setup.cpus * ticks);
    for (int cpu = 0; cpu < setup.cpus; cpu++) text += formatted("cpu%d 0 0 0 %ld 0 0 0 0 0 0\n", cpu, ticks);
    return text + formatted("intr 0\nctxt 0\nbtime %ld\nprocesses 1\n", bootSeconds);
  }
  if (name != "meminfo") fail(ENOENT);
  string text = formatted("MemTotal: %ld kB\nMemFree: %ld kB\nMemAvailable: %ld kB\n", shownMemoryBytes >> 10,
                          shownFreeBytes >> 10, shownFreeBytes >> 10);
  for (const char *unused : {"Buffers", "Cached", "Active", "Inactive", "SwapTotal", "SwapFree", "Shmem"}) {
    text += formatted("%s: 0 kB\n", unused);
  }
  return text;
}

string procFileContents(const Location &place) {
  char path[PATH_MAX];
  if (!realpath(place.path.c_str(), path)) fail(errno);
  int id = 0;
  int nameAt = 0;
  if (sscanf(path, "/proc/%*d/task/%d/%n", &id, &nameAt) == 1 || sscanf(path, "/proc/%d/%n", &id, &nameAt) == 1) {
    return processFile(id, path + nameAt, path);
  }
  return systemFile(path + strlen("/proc/"));
}

string procLinkTarget(const Thread &thread, const Location &link) {
  if (link.name() == "self") return to_string(thread.process->id);
  if (link.name() == "thread-self") return formatted("%d/task/%d", thread.process->id, thread.id);
  string target = linkTarget(link.path);
  if (target.empty()) fail(ENOENT);
  // Such as pipe:[1234].
  size_t bracket = target.find(":[");
  if (target.starts_with('/') || bracket == string::npos || !isdigit(target[bracket + 2])) return target;
  return target.substr(0, bracket) + formatted(":[%lu]", shownInodeNumber(keyOf(locate(link.path, true).status)));
}
