// Tells the kernel, once, that the container clearly uses more than its memory limit.
//
// The verdict must repeat. So memory is measured only at points that the seed decides, and as the exact number of
// anonymous pages: those of files depend on the computer's page cache, and so do those of volumes, which are copies on
// a tmpfs. Measuring sets no timer and takes no simulated time.
#pragma once

#include "tasks.h"

/** Before the process gives back this many bytes of its address space, or exits. */
void measureBeforeRelease(Process &process, size_t bytes = SIZE_MAX);
/** At the end of a turn. Kills a container that is so far beyond its limit that the watchdog would soon end the run. */
void measureMemory(bool isIdle);
