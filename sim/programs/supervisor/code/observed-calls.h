// The system calls that move or replace code, share memory, or set the action for SIGTRAP.
//
// Some of them stop a thread only for the sake of breakpoints. Such a stop is no part of the run: no time passes, and
// the thread keeps the CPU.
#pragma once

#include "../tasks.h"

bool isOnlyObserved(const Registers &registers);
/** Call it right before Linux carries out any call at which the thread has stopped. */
void observeCall(const Thread &thread, const Registers &registers);
