// File locks are real. On a shared volume, the supervisor takes the locks of other containers on its own copy.
//
// A program's attempt then conflicts with them in the real kernel, as it would on one computer. Locks are published at
// the end of a turn, and taken before the next container's turn begins, so no two containers hold the same one.
#pragma once

#include "blocking.h"

inline bool locksMayHaveChanged;

/** For flock and fcntl. `command` is their second argument, in the form that doesn't wait. */
long lockFile(Thread &thread, int fd, int command, bool waits);
/** Tells the kernel which locks this container holds. */
void publishLocks();
void holdForeignLocks(long handle, const vector<string> &locks);
