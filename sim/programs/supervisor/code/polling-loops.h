// Loops that wait for another thread without a system call, and change something meanwhile, such as a counter.
//
// Only the watchdog can notice one, and the count at that moment differs between runs. So the run that finds a loop is
// thrown away. The kernel begins it again with a lasting breakpoint in the loop, and a thread that has passed that a
// hundred times lets the others run. Nothing in that second run depends on real time.
//
// A long computation can look the same. It never ends at that pace, and then the kernel begins once more, without the
// breakpoint.
//
// A loop that a program times has the same cure. Computing takes no simulated time, so a calibration makes each batch
// larger than the last, without end. With the breakpoint, a batch takes time in proportion to its laps.
#pragma once

#include "loaded-code.h"

/** Whether another thread or a timer's signal could end such a loop. */
inline bool canPoll(const Process &process) { return process.canRace() || !process.timers.empty(); }
/** Call it before a thread runs. */
void resetPolling();
/** Call it when the watchdog has interrupted the thread. If that polls, the kernel may end the run. */
void lookForPolling(Thread &thread);
/** Call it before the thread is given up for computing too long. If it times that loop, the kernel may end the run. */
void lookForCalibration(Thread &thread);
/** Call it when the thread goes on, after `resumeTimedLoop`. */
void noteClockReadings();
/** Call these when the thread stops at a system call, and before it gets a signal. */
void noteCallInPoll(Thread &thread);
void noteSignalInPoll(Thread &thread);
bool isPollingPlace(const CodePlace &place);
/** Executes the instruction under the breakpoint. Returns false if the thread must let others run. */
bool passPollingPlace(Thread &thread, const CodePlace &place);
