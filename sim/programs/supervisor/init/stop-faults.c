// The program that ANTITHESIS_STOP_FAULTS names. It hands its argument, a number of seconds, to the simulator as a line
// in the SDKs' file. An image may lack a shell and a C library, so it uses neither.

#include <asm/unistd.h>
#include <linux/fcntl.h>

#include "../processor/bare.h"

/** Of at most nine digits and one point. Returns its length, or 0 if it is no such number. */
static int measureNumber(const char *text) {
  int length = 0;
  int points = 0;
  for (; text[length]; length++) {
    if (text[length] == '.') points++;
    else if (text[length] < '0' || text[length] > '9') return 0;
  }
  return points <= 1 && length > points && length - points <= 9 ? length : 0;
}

static int report(const char *seconds) {
  static const char opening[] = "{\"shoal_stop_faults\":\"";
  static const char usage[] = "usage: $ANTITHESIS_STOP_FAULTS SECONDS\n";
  int length = seconds ? measureNumber(seconds) : 0;
  if (length == 0) {
    call3(__NR_write, 2, (long)usage, sizeof usage - 1);
    return 2;
  }
  long file = OPEN("/dev/antithesis/sdk.jsonl", O_WRONLY | O_APPEND);
  call3(__NR_write, file, (long)opening, sizeof opening - 1);
  call3(__NR_write, file, (long)seconds, length);
  return call3(__NR_write, file, (long)"\"}\n", 3) < 0;
}

/** The stack holds the number of arguments, and then the arguments, ended by a null. */
void run(char **stack) { call3(__NR_exit_group, report(stack[2]), 0, 0); }

__asm__(START_AT_RUN);
