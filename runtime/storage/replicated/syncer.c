// syncer DIRECTORY DEVICE STAT MS: writes out the ext4 file system that holds DIRECTORY every MS milliseconds, if
// anything in it has changed. STAT is the file of DEVICE's counters in /sys. It ends once DIRECTORY is not on DEVICE.
//
// This is a program of its own because it must outlive the peer, may hang with the volume, and runs for every mount.
//
// syncfs alone would send a flush to every copy each time, even for an idle volume. But each write to a file, in place
// or through a mapping, updates the file's times, which opens a transaction in the journal. An fsync of a directory
// commits that transaction, and does nothing if there is none. So after it, the device's counters show any change.

enum { AT_FDCWD = -100, O_RDONLY = 0, CLOCK_MONOTONIC = 1, TIMER_ABSTIME = 1, EINVAL = 22 };

#if defined(__x86_64__)
enum { OPENAT = 257, CLOSE = 3, READ = 0, FSTATAT = 262, FSYNC = 74, SYNCFS = 306 };
enum { CLOCK_GETTIME = 228, CLOCK_NANOSLEEP = 230, EXIT_GROUP = 231, ST_RDEV = 5 };
static long call(long n, long a, long b, long c, long d) {
  register long r10 __asm__("r10") = d;
  __asm__ volatile("syscall" : "+a"(n) : "D"(a), "S"(b), "d"(c), "r"(r10) : "rcx", "r11", "memory");
  return n;
}
__asm__(".globl _start\n_start:\n mov %rsp,%rdi\n call start\n");
#elif defined(__aarch64__)
enum { OPENAT = 56, CLOSE = 57, READ = 63, FSTATAT = 79, FSYNC = 82, SYNCFS = 267 };
enum { CLOCK_GETTIME = 113, CLOCK_NANOSLEEP = 115, EXIT_GROUP = 94, ST_RDEV = 4 };
static long call(long n, long a, long b, long c, long d) {
  register long x8 __asm__("x8") = n, x0 __asm__("x0") = a, x1 __asm__("x1") = b;
  register long x2 __asm__("x2") = c, x3 __asm__("x3") = d;
  __asm__ volatile("svc 0" : "+r"(x0) : "r"(x8), "r"(x1), "r"(x2), "r"(x3) : "memory");
  return x0;
}
__asm__(".globl _start\n_start:\n mov x0,sp\n b start\n");
#endif

// ST_DEV and ST_RDEV are word offsets in a struct stat. SECTORS_WRITTEN is a field index in the device's stat file.
enum { ST_DEV = 0, STAT_WORDS = 18, AT_EMPTY_PATH = 0x1000, SECTORS_WRITTEN = 6 };

static _Noreturn void quit(long code) {
  for (;;) call(EXIT_GROUP, code, 0, 0, 0);
}

static long must(long result) {
  if (result < 0) quit(-result);
  return result;
}

static long openPath(const char *path) { return must(call(OPENAT, AT_FDCWD, (long)path, O_RDONLY, 0)); }

static long statField(long directory, const char *path, int field) {
  long words[STAT_WORDS];
  must(call(FSTATAT, directory, (long)path, (long)words, AT_EMPTY_PATH));
  return words[field];
}

// Parses the field at this zero-based position in a string of space-separated numbers.
static long numberAt(const char *text, int position) {
  long value = 0;
  for (int at = 0; at <= position; at++) {
    while (*text == ' ') text++;
    for (value = 0; *text >= '0' && *text <= '9'; text++) value = 10 * value + (*text - '0');
  }
  return value;
}

// Reads how many sectors were written to the device. Unlike its count of write requests, this ignores flushes.
static long sectorsWritten(const char *statPath) {
  char text[512];
  long file = openPath(statPath);
  text[must(call(READ, file, (long)text, sizeof text - 1, 0))] = 0;
  call(CLOSE, file, 0, 0, 0);
  return numberAt(text, SECTORS_WRITTEN);
}

// The stack starts with argc, followed by argv.
__attribute__((used)) void start(long *stack) {
  if (stack[0] != 5) quit(EINVAL);
  char **arguments = (char **)stack + 2;
  const char *statPath = arguments[2];
  long device = statField(AT_FDCWD, arguments[1], ST_RDEV);
  long intervalNs = 1000000 * numberAt(arguments[3], 0);
  // The sector count when the last syncfs began. A syncfs that writes anything raises the count, and so triggers
  // another, which catches changes made in the meantime.
  long syncedSectors = -1;
  for (;;) {
    struct { long seconds, nanoseconds; } next;
    must(call(CLOCK_GETTIME, CLOCK_MONOTONIC, (long)&next, 0, 0));
    next.seconds += (next.nanoseconds + intervalNs) / 1000000000;
    next.nanoseconds = (next.nanoseconds + intervalNs) % 1000000000;

    // Reopen the directory each time, because an open descriptor would keep an unmounted file system alive.
    long directory = openPath(arguments[0]);
    if (statField(directory, "", ST_DEV) != device) quit(0);
    // Errors are ignored: the file system reports them to its programs, and the peer sees it become read-only.
    if (sectorsWritten(statPath) == syncedSectors) call(FSYNC, directory, 0, 0, 0);
    long sectors = sectorsWritten(statPath);
    if (sectors != syncedSectors) call(SYNCFS, directory, 0, 0, 0);
    syncedSectors = sectors;
    call(CLOSE, directory, 0, 0, 0);
    call(CLOCK_NANOSLEEP, CLOCK_MONOTONIC, TIMER_ABSTIME, (long)&next, 0);
  }
}
