// The life of processes and threads.
#pragma once

#include "blocking.h"

/** Brings the supervisor's records in line with what a successful execve has done. */
void afterExec(Thread &thread);
/** Wakes whoever waits for the thread or its process. For process 1, it ends the container and doesn't return. */
void afterThreadEnded(const Thread &thread);

/** Only checks the flags. The tracer adopts the new thread. */
long cloneTask(unsigned long flags);
long exitThread(Thread &thread);
long exitProcess(Thread &thread, int code);
long waitForChild(Thread &thread, int options, Address usage);
long waitForChildInfo(Thread &thread, Address infoAt, int options, Address usage);
long controlProcess(Thread &thread, int option, unsigned long value);
long controlArchitecture(int option);
