// What a program can do without a system call: read the CPU's counter, or wait in a loop.
#pragma once

#include "tasks.h"

/** The counter follows simulated time. Each reading advances that, so a loop that waits for the counter ends. */
Nanoseconds readCounter();
bool parkIfSpinning(Thread &thread);

/** While it exists, the thread can be stepped without a trace that the program could see. Its signals wait. */
class Stepping {
 public:
  explicit Stepping(Thread &stepped);
  ~Stepping();
  /** Returns false before a system call or a breakpoint, and at a fault, which the thread meets again when it runs on.
   */
  bool step();

 private:
  Thread &thread;
  const uint64_t blocked;
};
