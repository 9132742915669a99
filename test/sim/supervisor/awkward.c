// `awkward WHAT` does one thing that is hard to simulate.

#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define COUNT(array) (sizeof array / sizeof *array)

#ifdef __aarch64__
// These calls have only their newer forms.
#define SYS_poll SYS_ppoll
#define SYS_select SYS_pselect6
// As in musl, atomic operations are loops around an exclusive load and store.
#pragma GCC target "no-outline-atomics"

/** Also signs a pointer, which would bring in a random key. */
static unsigned long long readCounter(void) {
  register unsigned long pointer __asm__("x17") = 4096;
  unsigned long count, frequency;
  __asm__ volatile("mov x16, 0; hint 8" : "+r"(pointer) : : "x16");
  unsigned long signature = pointer;
  __asm__ volatile("mrs %0, cntvct_el0; mrs %1, cntfrq_el0" : "=r"(count), "=r"(frequency));
  return count + frequency + signature;
}
#else
#define readCounter __builtin_ia32_rdtsc
#endif

static volatile long flag;

static void *raiseFlag(void *unused) {
  usleep(5000);
  flag = 1;
  return unused;
}

static void *sleepForEver(void *unused) {
  pause();
  return unused;
}

static void *printDigits(void *digit) {
  for (int count = 0; count < 40; count++) write(1, digit, 1);
  return 0;
}

static void showChance(void) {
  pthread_t other;
  pthread_create(&other, 0, printDigits, "1");
  printDigits("0");
  pthread_join(other, 0);
  pthread_create(&other, 0, raiseFlag, 0);
  while (!flag) continue;
  long fromCall, fromDevice, fromPosition;
  int device = open("/dev/urandom", O_RDONLY);
  getentropy(&fromCall, sizeof fromCall);
  read(device, &fromDevice, sizeof fromDevice);
  pread(device, &fromPosition, sizeof fromPosition, 0);
  printf("\n%lx\n%lx\n%lx\n%lx\n", fromCall, fromDevice, fromPosition, *(long *)getauxval(AT_RANDOM));
  printf("%llu %ld %p\n", readCounter(), clock(), (void *)&other);
}

static void *postTooEarly(void *done) {
  usleep(1000);
  sem_post(done);
  flag = 1;
  return 0;
}

/** Counts how often a woken thread runs before its waker's next instruction. */
static void countOvertakings(void) {
  int count = 0;
  for (int round = 0; round < 40; round++) {
    sem_t done;
    pthread_t other;
    flag = 0;
    sem_init(&done, 0, 0);
    pthread_create(&other, 0, postTooEarly, &done);
    sem_wait(&done);
    count += !flag;
    pthread_join(other, 0);
  }
  printf("%d\n", count);
}

enum { sentCount = 1000 };

static void *sendBeforeNoting(void *fd) {
  for (long number = 1; number <= sentCount; number++) {
    write(*(int *)fd, &number, sizeof number);
    flag = number;
  }
  return 0;
}

/** Counts how often data arrives before its sender's next instruction. */
static void countEarlyArrivals(void) {
  int ends[2];
  int count = 0;
  pthread_t other;
  pipe(ends);
  pthread_create(&other, 0, sendBeforeNoting, &ends[1]);
  for (long number = 0; number < sentCount; count += flag < number) read(ends[0], &number, sizeof number);
  printf("%d\n", count);
}

static void noteReceiver(int number) { flag = number ? gettid() : 0; }

/** Counts how often the main thread handles a signal that it sends to its own process. */
static void countOwnSignals(void) {
  pthread_t other;
  int count = 0;
  signal(SIGUSR1, noteReceiver);
  pthread_create(&other, 0, sleepForEver, 0);
  for (int round = 0; round < 40; round++) {
    usleep(70000);
    flag = 0;
    kill(getpid(), SIGUSR1);
    count += flag == gettid();
  }
  printf("%d\n", count);
}

static void ignoreSignal(int number) { (void)number; }

/** Makes seeded calls with bad pointers and extreme lengths, on its own descriptors. */
static void passBadArguments(void) {
  static const int calls[] = {SYS_read,          SYS_readv,
                              SYS_write,         SYS_writev,
                              SYS_pwrite64,      SYS_pwritev,
                              SYS_sendfile,      SYS_copy_file_range,
                              SYS_poll,          SYS_ppoll,
                              SYS_select,        SYS_pselect6,
                              SYS_epoll_pwait2,  SYS_bind,
                              SYS_accept4,       SYS_getsockname,
                              SYS_setsockopt,    SYS_getsockopt,
                              SYS_recvfrom,      SYS_sendmsg,
                              SYS_recvmsg,       SYS_recvmmsg,
                              SYS_fstat,         SYS_statx,
                              SYS_fstatfs,       SYS_getdents64,
                              SYS_readlinkat,    SYS_utimensat,
                              SYS_ftruncate,     SYS_fallocate,
                              SYS_clock_gettime, SYS_clock_nanosleep,
                              SYS_timer_create,  SYS_timerfd_settime,
                              SYS_getrandom,     SYS_getgroups,
                              SYS_setgroups,     SYS_capget,
                              SYS_semtimedop,    SYS_futex,
                              SYS_mincore,       SYS_msync,
                              SYS_waitid,        SYS_sched_getaffinity,
                              SYS_uname};
  char *pages = mmap(0, 2 * getpagesize(), PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  long *page = (long *)(pages + getpagesize()) - 512;
  mprotect(page + 512, 4096, PROT_NONE);
  int output = fcntl(1, F_DUPFD, 100);
  dup2(0, 1);
  int pair[2];
  socketpair(AF_UNIX, SOCK_STREAM, 0, pair);
  const long descriptors[] = {open("file", O_CREAT | O_RDWR, 0600),
                              open(".", O_RDONLY),
                              socket(AF_INET, SOCK_STREAM, 0),
                              socket(AF_INET, SOCK_DGRAM, 0),
                              timerfd_create(CLOCK_MONOTONIC, 0),
                              epoll_create(1),
                              pair[0]};
  const long values[] = {0,
                         0,
                         1,
                         16,
                         -1,
                         INT_MAX,
                         INT_MIN,
                         LONG_MAX,
                         LONG_MIN,
                         (long)page,
                         (long)page,
                         (long)(page + 511),
                         descriptors[0]};
  signal(SIGPIPE, SIG_IGN);
  // The timer ends each call that waits.
  sigaction(SIGALRM, &(struct sigaction){.sa_handler = ignoreSignal}, 0);
  setitimer(ITIMER_REAL, &(struct itimerval){{0, 1000}, {0, 1000}}, 0);
  int faults = 0;
  for (int round = 0; round < 8000; round++) {
    long a[6];
    for (int index = 0; index < 512; index++) page[index] = values[rand() % COUNT(values)];
    for (int index = 0; index < 6; index++) a[index] = values[rand() % COUNT(values)];
    if (rand() % 2) a[0] = descriptors[rand() % COUNT(descriptors)];
    int call = calls[rand() % COUNT(calls)];
    // A mask could block the timer.
    if (call == SYS_ppoll) a[3] = 0;
    if (call == SYS_pselect6) a[5] = 0;
    if (call == SYS_epoll_pwait2) a[4] = 0;
    faults += syscall(call, a[0], a[1], a[2], a[3], a[4], a[5]) < 0 && errno == EFAULT;
  }
  dprintf(output, "%d faults\n", faults);
}

/** A timer interrupts each wait many times. Returns 0 if all of them go on until their results come. */
static int restartCalls(void) {
  int ends[2];
  char byte = 0;
  siginfo_t info = {0};
  socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
  pid_t child = fork();
  for (int count = 0; child == 0; count++) {
    usleep(20000);
    if (count == 2) _exit(7);
    write(ends[1], "x", 1);
  }
  sigaction(SIGALRM, &(struct sigaction){.sa_handler = ignoreSignal, .sa_flags = SA_RESTART}, 0);
  setitimer(ITIMER_REAL, &(struct itimerval){{0, 3000}, {0, 3000}}, 0);
  if (read(ends[0], &byte, 1) != 1 || recv(ends[0], &byte, 1, 0) != 1) return 1;
  return waitid(P_PID, child, &info, WEXITED) != 0 || info.si_status != 7;
}

/** A stop interrupts a wait with its own mask, and runs no handler. Returns 0 if the wait goes on after it. */
static int restartAfterStop(void) {
  int ends[2];
  int status = 0;
  pipe(ends);
  pid_t child = fork();
  if (child == 0) {
    sigset_t none;
    struct pollfd readable = {ends[0], POLLIN};
    sigemptyset(&none);
    _exit(ppoll(&readable, 1, 0, &none) != 1 || readable.revents != POLLIN);
  }
  usleep(200000);
  kill(child, SIGSTOP);
  waitpid(child, 0, WUNTRACED);
  kill(child, SIGCONT);
  usleep(200000);
  write(ends[1], "x", 1);
  waitpid(child, &status, 0);
  return status != 0;
}

/** Stops children that are about to wait in a call that Linux tries first. Returns 0 if their parent sees a stop. */
static int stopAtCallEntry(void) {
  volatile int *hasBegun = mmap(0, 1, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  int ends[2];
  socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
  for (int count = 0; count < 1000; count++) {
    char byte = *hasBegun = 0;
    pid_t child = fork();
    if (child == 0) {
      *hasBegun = 1;
      _exit(recv(ends[0], &byte, 1, 0));
    }
    while (!*hasBegun) getppid();
    kill(child, SIGSTOP);
    usleep(2000);
    int isStopped = waitpid(child, 0, WUNTRACED | WNOHANG) == child;
    kill(child, SIGKILL);
    waitpid(child, 0, 0);
    if (isStopped) return 0;
  }
  return 1;
}

/** On x86-64, each lap changes several x87 registers. */
static void pollWithLongDoubles(void) {
  pthread_t other;
  pthread_create(&other, 0, raiseFlag, 0);
#ifdef __x86_64__
  long double a = 0.3, b = 0.4, c = 0.7, d = 0.2;
  __asm__ volatile("fldt %1; fldt %2; fldt %3; fldt %4; fldpi;"
                   "1: fadd %%st, %%st(1); fadd %%st, %%st(2); fadd %%st, %%st(3); fadd %%st, %%st(4);"
                   "cmpq $0, %0; je 1b; finit" : : "m"(flag), "m"(a), "m"(b), "m"(c), "m"(d) : "cc");
#endif
  puts("released");
}

static long lock = 1;
static long laps;

static void *releaseLock(void *unused) {
  usleep(5000);
  __atomic_store_n(&lock, 0, __ATOMIC_RELEASE);
  return unused;
}

static void waitWithAtomics(void) {
  pthread_t other;
  pthread_create(&other, 0, releaseLock, 0);
  while (__atomic_exchange_n(&lock, 1, __ATOMIC_ACQUIRE)) continue;
  puts("locked");
  pthread_create(&other, 0, raiseFlag, 0);
  while (!flag) __atomic_add_fetch(&laps, 1, __ATOMIC_RELAXED);
  printf("polled %ld times\n", laps);
}

/** Prints the size of a page, what mincore stores for two pages and beyond them, and the resident KiB. */
static void showPages(void) {
  long size = getpagesize();
  long residentPages = 0;
  unsigned char resident[16] = {0};
  mincore(mmap(0, 2 * size, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0), 2 * size, resident);
  fscanf(fopen("/proc/self/statm", "r"), "%*d %ld", &residentPages);
  printf("%ld %d %d %d %ld\n", size, resident[0], resident[1], resident[2], residentPages * size / 1024);
}

int main(int count, char **arguments) {
  const char *what = arguments[count - 1];
  pthread_t other;
  if (!strcmp(what, "chance")) showChance();
  if (!strcmp(what, "overtake")) countOvertakings();
  if (!strcmp(what, "signal")) countOwnSignals();
  if (!strcmp(what, "arrive")) countEarlyArrivals();
  if (!strcmp(what, "arguments")) passBadArguments();
  if (!strcmp(what, "restart")) return restartAfterStop() ? 2 : restartCalls();
  if (!strcmp(what, "stop")) return stopAtCallEntry();
  if (!strcmp(what, "floats")) pollWithLongDoubles();
  if (!strcmp(what, "atomics")) waitWithAtomics();
  if (!strcmp(what, "pages")) showPages();
  if (!strcmp(what, "tally")) {
    while (__atomic_add_fetch(&laps, 1, __ATOMIC_RELAXED) < 100000000) continue;
  }
  if (!strcmp(what, "count")) {
    // Only memory changes in this loop, and computing takes no simulated time.
    for (int index = 0; index < 300000000; index++) continue;
    return clock() > CLOCKS_PER_SEC / 100;
  }
  if (!strcmp(what, "spin")) {
    while (!flag) continue;
  }
  if (!strcmp(what, "fault")) *(volatile int *)flag = 1;
  if (!strcmp(what, "unlisted")) printf("%ld %ld\n", syscall(SYS_io_uring_setup, 0, 0), syscall(SYS_quotactl, 0, 0, 0, 0));
  while (!strcmp(what, "threads")) pthread_create(&other, 0, sleepForEver, 0);
  while (!strcmp(what, "compute")) flag++;
  return 0;
}
