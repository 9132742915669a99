// poll, select and epoll. The supervisor polls its own copies of the descriptors.
//
// Each call polls without waiting. If nothing is ready, it lists the descriptors in `thread.wait` and parks. The
// scheduler wakes the thread when one of them is ready, and the call starts over. A `mask` is the address of the
// signals to block meanwhile, or 0.
#pragma once

#include "blocking.h"

long pollArray(Thread &thread, Address array, unsigned count, Nanoseconds timeout, Address mask);
long selectWithTimeval(Thread &thread, int count, const std::array<long, 3> &sets, Address timeout);
long selectWithMask(Thread &thread, int count, const std::array<long, 3> &sets, Address timeout, Address maskAndSize);
long waitOnEpoll(Thread &thread, int fd, Address to, int countMax, Nanoseconds timeout, Address mask);
