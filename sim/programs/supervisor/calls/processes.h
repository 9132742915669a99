// The life of processes and threads.
#pragma once

#include "blocking.h"

void afterExec(Thread &thread);
void afterThreadEnded(const Thread &thread);

long cloneTask(unsigned long flags);
long exitThread(Thread &thread);
long exitProcess(Thread &thread, int code);
long waitForChild(Thread &thread, int options, Address usage);
long waitForChildInfo(Thread &thread, Address infoAt, int options, Address usage);
long controlProcess(Thread &thread, int option, unsigned long value);
long controlArchitecture(int option);
