// A shared library for races.c and awkward.c.

/** Like `deposit` in races.c. */
void deposit_in_library(volatile long *balance) {
  long seen = *balance;
  __asm__("" : "+r"(seen));
  *balance = seen + 1;
}

int twice(int number) { return 2 * number; }

long count_until(volatile int *is_done) {
  long count = 0;
  while (!*is_done) count++;
  return count;
}
