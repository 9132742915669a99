// Looks at the container ten times a real second. Nothing that a program can see may depend on when it does.
//
// It enforces the limits on real CPU time and memory, which end the whole run. It also interrupts a thread that has
// made no call for a while, in case that waits in a loop for another thread. `parkIfSpinning` then leaves such a loop
// at one fixed instruction, so that the moment of the interrupt doesn't show.
#pragma once

#include "tasks.h"

inline volatile sig_atomic_t isWatchdogDue;

void startWatchdog();
void runWatchdog(const Thread &running);
/** A thread begins to run, or has finished a call. */
void noteProgress();
/** Whether the watchdog has interrupted the running thread since this was last asked. */
bool isSuspectedOfSpinning();

/** The watchdog's signal would cut some of the supervisor's own calls short, such as the listing of a folder. */
struct WatchdogPause {
  WatchdogPause();
  ~WatchdogPause();
};
/** Whether the container has exceeded its limit. The watchdog then interrupts the thread to see where it is. */
bool hasComputedTooLong();
[[noreturn]] void giveUpOnComputing(const Thread &thread, Address instruction);
