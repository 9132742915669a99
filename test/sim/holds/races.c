// Two workers add to a balance, in one round after another. The first argument says how. With a second, that is atomic.

#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <sys/wait.h>
#include <unistd.h>

void deposit_in_library(volatile long *balance);

static long own;
static volatile long *balance = &own;
static void (*add)(volatile long *);

/** The empty statement keeps the compiler from making one instruction of this, which no hold could split. */
static void deposit(volatile long *to) {
  long seen = *to;
  __asm__("" : "+r"(seen));
  *to = seen + 1;
}

static void deposit_atomically(volatile long *to) { __atomic_fetch_add(to, 1, __ATOMIC_SEQ_CST); }

static void *work(void *unused) {
  for (int count = 0; count < 10; count++) {
    usleep(10000);
    add(balance);
  }
  return unused;
}

static void run_threads(void) {
  pthread_t threads[2];
  for (int index = 0; index < 2; index++) pthread_create(&threads[index], 0, work, 0);
  for (int index = 0; index < 2; index++) pthread_join(threads[index], 0);
}

static void run_processes(void) {
  for (int index = 0; index < 2; index++) {
    if (fork() == 0) _exit(work(0) != 0);
  }
  while (wait(0) > 0) continue;
}

int main(int count, char **arguments) {
  const char *how = arguments[1];
  setlinebuf(stdout);
  add = strcmp(how, "library") == 0 ? deposit_in_library : deposit;
  if (count > 2) add = deposit_atomically;
  if (strcmp(how, "mmap") == 0) balance = mmap(0, 8, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (strcmp(how, "shmat") == 0) balance = shmat(shmget(IPC_PRIVATE, 8, 0600), 0, 0);
  for (;;) {
    *balance = 0;
    if (balance == &own) run_threads();
    else run_processes();
    puts(*balance == 20 ? "right" : "WRONG");
  }
}
