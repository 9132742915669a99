// Programs that breakpoints could harm. The argument names one. Each has a second thread, or it would get none.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

enum { mapped_bytes = 8192 };
static const char library_path[] = "/app/library.so";
static volatile int is_done;
static volatile int traps;
static volatile double locked_at;
static volatile long latest_ns;

__attribute__((noinline)) static double seconds(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec + time.tv_nsec / 1e9;
}

static void start(void *(*work)(void *)) {
  pthread_t thread;
  pthread_create(&thread, 0, work, 0);
}

static void *idle(void *unused) {
  pause();
  return unused;
}

static void *release(void *unused) {
  usleep(100000);
  is_done = 1;
  return unused;
}

static void poll_here(void) {
  start(release);
  long count = 0;
  while (!is_done) count++;
  printf("released after %ld\n", count);
}

static void poll_in_library(void) {
  sleep(1);
  long (*count_until)(volatile int *) = dlsym(dlopen(library_path, RTLD_NOW), "count_until");
  start(release);
  printf("released after %ld\n", count_until(&is_done));
}

static void count(void) {
  double began = seconds();
  long sum = 0;
  for (long number = 0; number < 3000000000; number++) {
    sum += number & 1;
    __asm__ volatile("" : "+r"(sum));
  }
  printf("%ld in %.3f s\n", sum, seconds() - began);
}

static void *hold_lock(void *unused) {
  for (;; usleep(10000)) {
    is_done = 0;
    locked_at = seconds();
    is_done = 1;
  }
  return unused;
}

/** Waits in a loop that changes nothing, if the other thread is held in `seconds`. */
static void spin(void) {
  is_done = 1;
  start(hold_lock);
  for (int round = 0; round < 30; round++) {
    usleep(100000);
    while (!is_done) continue;
  }
  puts("right");
}

static void *check_clock(void *unused) {
  for (;; usleep(1000)) {
    seconds();
    long earlier = latest_ns;
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    latest_ns = time.tv_sec * 1000000000 + time.tv_nsec;
    if (latest_ns < earlier) puts("WRONG");
  }
  return unused;
}

/** While one thread is held in `seconds`, the other goes on reading the clock. */
static void watch_clock(void) {
  start(check_clock);
  check_clock(0);
}

static void check_text(void) {
  usleep(50000);
  puts(*(volatile unsigned char *)poll_here == 0xcc ? "WRONG" : "right");
}

static void generate(void) {
  char *code = mmap(0, 4096, PROT_READ | PROT_WRITE | PROT_EXEC, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  memcpy(code, "\xb8\x07\0\0\0\xc3", 6);
  for (int round = 0; round < 20; round++) usleep(50000);
  printf("%d\n", ((int (*)(void))code)());
}

static void add_one(int signal) { traps += signal == SIGTRAP; }

static void add_ten(int signal) { traps += 10 * (signal == SIGTRAP); }

/** Runs functions for long enough to meet breakpoints, and prints whether the action and the mask have stayed. */
static void keep_trap(void (*handler)(int), int how) {
  sigset_t set;
  sigset_t blocked;
  sigemptyset(&set);
  sigaddset(&set, SIGTRAP);
  signal(SIGTRAP, handler);
  sigprocmask(how, &set, 0);
  for (int round = 0; round < 50; round++) usleep(5000 + (seconds() < 0));
  sigprocmask(SIG_UNBLOCK, &set, &blocked);
  int is_same = signal(SIGTRAP, handler) == handler && sigismember(&blocked, SIGTRAP) == (how == SIG_BLOCK);
  if (is_same && handler != SIG_DFL) raise(SIGTRAP);
  printf("%s %d\n", is_same ? "right" : "WRONG", traps);
}

static void trap(void) {
  keep_trap(add_one, SIG_BLOCK);
  keep_trap(add_ten, SIG_BLOCK);
  keep_trap(SIG_IGN, SIG_UNBLOCK);
  keep_trap(SIG_DFL, SIG_UNBLOCK);
}

/** Maps the library's bytes as data in place of code, and watches them while another copy of the library runs. */
static void replace(void) {
  static char expected[mapped_bytes];
  int (*twice)(int) = dlsym(dlopen(library_path, RTLD_NOW), "twice");
  usleep(100000);
  int file = open(library_path, O_RDONLY);
  char *data = mmap(0, mapped_bytes, PROT_READ | PROT_EXEC, MAP_PRIVATE, file, 0);
  usleep(300000);
  mmap(data, mapped_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0);
  int is_same = pread(file, data, mapped_bytes, 0) == pread(file, expected, mapped_bytes, 0);
  for (int round = 0; round < 100; round++) {
    usleep(10000);
    is_same &= memcmp(data, expected, mapped_bytes) == 0 && twice(round) == 2 * round;
  }
  puts(is_same ? "right" : "WRONG");
}

/** As a program does that puts its code into huge pages, or that patches it. */
static void move(int is_patching) {
  char *function = dlsym(dlopen(library_path, RTLD_NOW), "twice");
  char *page = (char *)((long)function & -4096);
  usleep(100000);
  char *moved = page;
  if (is_patching) mprotect(page, 4096, PROT_READ | PROT_WRITE | PROT_EXEC);
  else moved = mremap(page, 4096, 4096, MREMAP_MAYMOVE | MREMAP_FIXED, (char *)0x10000000);
  function += moved - page;
  puts(*function != '\xcc' && ((int (*)(int))function)(4) == 8 ? "right" : "WRONG");
}

int main(int count_of_arguments, char **arguments) {
  const char *name = arguments[count_of_arguments - 1];
  setlinebuf(stdout);
  start(idle);
  if (!strcmp(name, "poll")) poll_here();
  if (!strcmp(name, "poll-in-library")) poll_in_library();
  if (!strcmp(name, "count")) count();
  if (!strcmp(name, "spin")) spin();
  if (!strcmp(name, "watch-clock")) watch_clock();
  if (!strcmp(name, "check-text")) check_text();
  if (!strcmp(name, "generate")) generate();
  if (!strcmp(name, "trap")) trap();
  if (!strcmp(name, "replace")) replace();
  if (!strcmp(name, "move")) move(0);
  if (!strcmp(name, "patch")) move(1);
  // The library's destructors may have moved.
  _exit(0);
}
