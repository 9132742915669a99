// Applies the table of calls: as a seccomp filter in the programs, and by running its handlers here.
#pragma once

#include "tasks.h"

/** For a new process, before it executes its command. All its descendants inherit the filter. */
bool installFilter();
/** Returns what the handler does. */
long handleCall(Thread &thread);
/** Reports something that isn't simulated, and returns the negative error. */
long deny(const string &name, int error = ENOSYS);
string callName(long number);
