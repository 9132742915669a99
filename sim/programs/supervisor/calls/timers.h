// Alarms, interval timers, POSIX timers and timerfd.
//
// None of them is a real timer. The scheduler calls `fireTimers` before each switch of threads, and the next time that
// one is due bounds how long the container sleeps.
#pragma once

#include "blocking.h"

/** Returns when the next one is due. */
Nanoseconds fireTimers();

long setAlarm(Thread &thread, unsigned seconds);
/** These three also serve the calls that only read a timer, which have no new value. */
long setIntervalTimer(Thread &thread, int which, std::optional<Address> value, Address old);
long setPosixTimer(Thread &thread, int id, int flags, std::optional<Address> value, Address old);
long setTimerFile(Thread &thread, int fd, int flags, std::optional<Address> value, Address old);
long createPosixTimer(Thread &thread, clockid_t clock, Address event, Address idAt);
long getTimerOverruns(Thread &thread, int id);
long deletePosixTimer(Thread &thread, int id);
long createTimerFile(Thread &thread, clockid_t clock, int flags);
