// Users, groups and capabilities. Without root, a namespace can hold only one real user, so all of them are pretended.
//
// The rules are those of credentials(7) and capabilities(7). Each thread has its own ids, as in Linux itself: the C
// library repeats a change in all threads.
#pragma once

#include "blocking.h"

enum class IdKind { User, Group };

void updateCredentialsAtExec(Thread &thread);
/** The options of prctl that concern them. */
long controlCapabilities(Credentials &who, int option, unsigned long value);

/** setuid and setgid. */
long setId(Thread &thread, IdKind kind, unsigned id);
/** setreuid and setregid. */
long setTwoIds(Thread &thread, IdKind kind, unsigned real, unsigned effective);
/** setresuid and setresgid. */
long setAllIds(Thread &thread, IdKind kind, unsigned real, unsigned effective, unsigned saved);
long getAllIds(Thread &thread, IdKind kind, Address real, Address effective, Address saved);
long setGroups(Thread &thread, unsigned count, Address from);
long getGroups(Thread &thread, int room, Address to);
long setCapabilities(Thread &thread, Address header, Address from);
long getCapabilities(Thread &thread, Address header, Address to);
