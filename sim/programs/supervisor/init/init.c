// Process 1 of a container with Compose's `init: true`. Like Docker's, it runs its arguments as a child, passes signals
// on to that, reaps orphans, and exits with the child's code. An image may lack a C library, so it uses none.

#include <asm/signal.h>
#include <asm/unistd.h>
#include <linux/errno.h>
#include <linux/limits.h>
#include <linux/wait.h>

#include "../processor/bare.h"

static const char *searchPath(char **variables) {
  static const char prefix[] = "PATH=";
  for (; *variables; variables++) {
    int length = 0;
    while (prefix[length] && (*variables)[length] == prefix[length]) length++;
    if (!prefix[length]) return *variables + length;
  }
  return "";
}

/** Like execvp. Returns the exit code for its failure. */
static int execute(char **words, char **variables) {
  const char *folders = searchPath(variables);
  for (const char *at = words[0]; *at; at++) {
    if (*at == '/') folders = "";
  }
  int code = 127;
  do {
    char path[PATH_MAX];
    int length = 0;
    while (*folders && *folders != ':' && length < PATH_MAX - 2) path[length++] = *folders++;
    if (length > 0) path[length++] = '/';
    for (const char *at = words[0]; *at && length < PATH_MAX - 1;) path[length++] = *at++;
    path[length] = 0;
    long error = -call4(__NR_execve, (long)path, (long)words, (long)variables, 0);
    if (error != ENOENT && error != ENOTDIR) code = 126;
  } while (*folders++);
  static const char message[] = "init: can't run the container's command\n";
  call4(__NR_write, 2, (long)message, sizeof message - 1, 0);
  return code;
}

static int superviseChild(long child, const unsigned long *signals) {
  for (;;) {
    long signal = call4(__NR_rt_sigtimedwait, (long)signals, 0, 0, sizeof *signals);
    if (signal > 0 && signal != SIGCHLD) call4(__NR_kill, child, signal, 0, 0);
    int status = 0;
    for (long ended; (ended = call4(__NR_wait4, -1, (long)&status, WNOHANG, 0)) > 0;) {
      int fatalSignal = status & 0x7f;
      if (ended == child) return fatalSignal ? 128 + fatalSignal : status >> 8;
    }
  }
}

/** The stack holds the number of arguments, then the arguments and the variables, each ended by a null. */
void run(char **stack) {
  char **words = stack + 2;
  char **variables = stack + (long)stack[0] + 2;
  unsigned long all = ~0UL;
  call4(__NR_rt_sigprocmask, SIG_BLOCK, (long)&all, 0, sizeof all);
  long child = FORK();
  if (child == 0) call4(__NR_rt_sigprocmask, SIG_UNBLOCK, (long)&all, 0, sizeof all);
  call4(__NR_exit_group, child == 0 ? execute(words, variables) : superviseChild(child, &all), 0, 0, 0);
}

__asm__(START_AT_RUN);
