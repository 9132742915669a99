// Loops that compute until the clock has advanced, as when a program measures how fast it can hash.
//
// Computing takes no simulated time, and a reading of the clock takes 100 ns. So a loop that hashes a block between two
// readings would hash a million blocks in what it takes for 100 ms. A longer step for all readings would be too harsh
// on a program that merely stamps many items. The two are told apart by counting the instructions between readings,
// which unlike real time is the same in every run.
#pragma once

#include "tasks.h"

/** Call it when the thread yields. Returns how long that takes in a timed loop, and otherwise 0. */
Nanoseconds pauseOfTimedLoop(Thread &thread);
/** Call it when a system call completes. Most of them end a timed loop. */
void noteCallInTimedLoop(Thread &thread);
/** Call it before the thread runs on. It may execute some of the thread's instructions. */
void resumeTimedLoop(Thread &thread);
