// Reading and writing, on any kind of descriptor.
//
// A real call may go through only if it can't block, since no other thread would run to end its wait. Otherwise the
// handler moves what it can without waiting, and parks the thread. `thread.attempt.transferred` keeps its progress.
#pragma once

#include "blocking.h"

long readFrom(Thread &thread, const DescriptorRef &descriptor, Transfer &transfer);
long writeTo(Thread &thread, const DescriptorRef &descriptor, const Transfer &transfer);

/** `flags` are those of preadv2 and pwritev2. */
long readBuffers(Thread &thread, int fd, const Buffers &buffers, long position = -1, int flags = 0);
long writeBuffers(Thread &thread, int fd, const Buffers &buffers, long position = -1, int flags = 0);
/** sendfile, splice and copy_file_range. The offsets are pointers, and may be null. */
long copyBetween(Thread &thread, int from, Address fromOffset, int to, Address toOffset, size_t count,
                 bool mayWait = true);
