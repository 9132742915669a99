// Tells the kernel about processes that die of a fault signal, directly or through their own crash handler.
#pragma once

#include "tasks.h"

/** The thread is about to get this signal. */
void noteDelivery(Thread &thread, const siginfo_t &info);
/** The process dies of this signal. */
void noteFatalSignal(Process &process, int signal);
/** The thread ends its process with this code, which is a crash if it does so from the handler of a fault. */
void noteExit(Thread &thread, int code);
/** Call it once the process has ended. */
void reportCrash(const Process &process);
