// See io.h.
#include "io.h"

#include <sys/socket.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>

#include "../container.h"
#include "../kernel.h"
#include "../launch.h"
#include "computer.h"
#include "file-data.h"

static bool isRandomDevice(const struct stat &status) {
  return S_ISCHR(status.st_mode) && (status.st_rdev == makedev(1, 8) || status.st_rdev == makedev(1, 9));
}

/** A call that has already moved some bytes reports those, however its wait ends. */
static long waitForMore(Thread &thread, const DescriptorRef &descriptor, const Transfer &transfer, long error,
                        short events) {
  bool waits = error == -EAGAIN && !(transfer.flags & (MSG_DONTWAIT | MSG_ERRQUEUE));
  long result = waits ? parkUntilReady(thread, descriptor, events) : error;
  return result != parked && thread.attempt.transferred > 0 ? static_cast<long>(thread.attempt.transferred) : result;
}

/**
 * One step of a read. The program's own call can only fill its buffers from their start, so the supervisor does later
 * steps.
 */
static long readSome(Thread &thread, const Descriptor &descriptor, Transfer &transfer) {
  if (descriptor.file) return descriptor.file->read(thread, descriptor, transfer);
  size_t offset = thread.attempt.transferred;
  if (offset == 0) return runOwnCall(thread, transfer.flagsIndex, transfer.flags | MSG_DONTWAIT);
  string data(std::min(chunkBytes, transfer.buffers.size() - offset), 0);
  long count = recv(descriptor.copy, data.data(), data.size(), MSG_DONTWAIT);
  return count < 0 ? -errno : static_cast<long>(transfer.buffers.scatter(thread, offset, data.substr(0, count)));
}

/** With MSG_WAITALL, it goes on until the buffers are full or the stream ends. */
static long readAndWait(Thread &thread, const DescriptorRef &descriptor, Transfer &transfer) {
  bool wantsAll = (transfer.flags & (MSG_WAITALL | MSG_PEEK)) == MSG_WAITALL && descriptor->isStream();
  size_t &done = thread.attempt.transferred;
  for (;;) {
    long count = readSome(thread, *descriptor, transfer);
    if (count < 0) return waitForMore(thread, descriptor, transfer, count, POLLIN);
    done += count;
    if (!wantsAll || count == 0 || done >= transfer.buffers.size()) return done;
  }
}

long readFrom(Thread &thread, const DescriptorRef &descriptor, Transfer &transfer) {
  if (S_ISREG(descriptor->status.st_mode)) return passThrough;
  if (descriptor->file) return readAndWait(thread, descriptor, transfer);
  size_t size = transfer.buffers.size();
  int flags = descriptor->flags();
  if ((flags & (O_NONBLOCK | O_WRONLY)) || (transfer.flags & MSG_DONTWAIT)) return passThrough;
  if (transfer.flagsIndex >= 0) return readAndWait(thread, descriptor, transfer);
  return size == 0 || descriptor->readiness(POLLIN) ? passThrough : parkUntilReady(thread, descriptor, POLLIN);
}

/** The program shares these flags, but none of its threads runs before they are restored. */
static long writeWithoutWaiting(const Descriptor &descriptor, const string &data) {
  int flags = descriptor.flags();
  fcntl(descriptor.copy, F_SETFL, flags | O_NONBLOCK);
  long count = write(descriptor.copy, data.data(), data.size());
  if (count < 0) count = -errno;
  fcntl(descriptor.copy, F_SETFL, flags);
  return count;
}

/**
 * Sends one chunk to where the descriptor leads: assertions, a file, the pod's output, a virtual file or a real pipe.
 */
static long writeSome(const Thread &thread, const Descriptor &descriptor, const string &data,
                      const Transfer &transfer) {
  if (isSdkFile(descriptor.status)) {
    kernel::notify({"sdkOutput", thread.process->id, kernel::bytes(data)});
    return data.size();
  }
  if (S_ISREG(descriptor.status.st_mode)) {
    return writeFile(descriptor, data, transfer.position < 0 ? -1 : transfer.position + thread.attempt.transferred);
  }
  if (const Output *output = outputAt(descriptor.status)) {
    output->print(output->stream, data);
    return data.size();
  }
  long count =
      descriptor.file ? descriptor.file->write(descriptor, data, transfer) : writeWithoutWaiting(descriptor, data);
  if (count == -EPIPE && !(transfer.flags & MSG_NOSIGNAL)) tgkill(thread.process->realId, thread.realId, SIGPIPE);
  return count;
}

/** Whether the real call can neither block nor change anything that the simulated kernel must know of. */
static bool needsNoHelp(const Descriptor &descriptor, const Transfer &transfer) {
  mode_t mode = descriptor.status.st_mode;
  if (S_ISREG(mode)) return false;
  if (transfer.position >= 0 || S_ISCHR(mode)) return true;
  if (descriptor.file || outputAt(descriptor.status)) return false;
  return (transfer.flags & MSG_DONTWAIT) || !descriptor.isBlocking();
}

long writeTo(Thread &thread, const DescriptorRef &descriptor, const Transfer &transfer) {
  if (needsNoHelp(*descriptor, transfer)) return passThrough;
  // Only the program can send to a path, or pass its descriptors.
  bool sendsItself = !descriptor->file && (transfer.hasControl || !transfer.peer.empty());
  size_t &done = thread.attempt.transferred;
  do {
    long count = sendsItself && done == 0
                     ? runOwnCall(thread, transfer.flagsIndex, transfer.flags | MSG_DONTWAIT)
                     : writeSome(thread, *descriptor, transfer.buffers.gather(thread, done, chunkBytes), transfer);
    if (count < 0) return waitForMore(thread, descriptor, transfer, count, POLLOUT);
    done += count;
  } while (done < transfer.buffers.size());
  return done;
}

long readBuffers(Thread &thread, int fd, const Buffers &buffers, long position, int flags) {
  auto descriptor = descriptorOf(thread, fd);
  // Whether a read would wait depends on the computer's page cache.
  if (flags & RWF_NOWAIT) return -EOPNOTSUPP;
  if (isRandomDevice(descriptor->status)) return storeRandomBytes(thread, buffers);
  if (position != -1) return passThrough;
  Transfer transfer{buffers};
  return readFrom(thread, descriptor, transfer);
}

/** O_SYNC includes the bit of O_DSYNC. Either syncs the whole file before the write returns. */
static long syncIfAsked(Thread &thread, const Descriptor &descriptor, long written, bool isAsked) {
  if (written <= 0 || !S_ISREG(descriptor.status.st_mode)) return written;
  return isAsked || (descriptor.flags() & O_DSYNC) ? syncFiles(thread, {descriptor.status}, written) : written;
}

long writeBuffers(Thread &thread, int fd, const Buffers &buffers, long position, int flags) {
  if (position < -1) return -EINVAL;
  if (flags & ~(RWF_SYNC | RWF_DSYNC | RWF_HIPRI)) return -EOPNOTSUPP;
  auto descriptor = descriptorOf(thread, fd);
  long written = writeTo(thread, descriptor, {buffers, position});
  return syncIfAsked(thread, *descriptor, written, flags & (RWF_SYNC | RWF_DSYNC));
}

static long loadOffset(const Thread &thread, Address from) {
  if (!from) return -1;
  long offset = load<long>(thread, from);
  if (offset < 0) fail(EINVAL);
  return offset;
}

long copyBetween(Thread &thread, int from, Address fromOffset, int to, Address toOffset, size_t count, bool mayWait) {
  auto source = descriptorOf(thread, from);
  auto target = descriptorOf(thread, to);
  // For any other source, programs fall back on read and write.
  if (!S_ISREG(source->status.st_mode) || count > SSIZE_MAX) return -EINVAL;
  long start = fromOffset ? loadOffset(thread, fromOffset) : lseek(source->copy, 0, SEEK_CUR);
  Transfer transfer{{0, 0}, loadOffset(thread, toOffset), mayWait ? 0 : MSG_DONTWAIT};
  string data(std::min(count, chunkBytes), 0);
  data.resize(orFail(pread(source->copy, data.data(), data.size(), start)));
  if (data.empty()) return 0;
  long written = writeSome(thread, *target, data, transfer);
  if (written < 0) return waitForMore(thread, target, transfer, written, POLLOUT);
  if (fromOffset) store(thread, fromOffset, start + written);
  else lseek(source->copy, start + written, SEEK_SET);
  storeIfWanted(thread, toOffset, transfer.position + written);
  return syncIfAsked(thread, *target, written, false);
}
