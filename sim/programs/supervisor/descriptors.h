// The supervisor's view of programs' descriptors, and the files that exist only in the supervisor.
#pragma once

#include <sys/socket.h>

#include "program-memory.h"

/** One read or write, whichever call asked for it. */
struct Transfer {
  Buffers buffers;
  /** In a file. -1 is the descriptor's own position. */
  long position = -1;
  /** MSG_ flags, and which argument of the call holds them. Only the calls on sockets have one. */
  int flags = 0;
  int flagsIndex = -1;
  /** A sockaddr: the destination of a write, or the source that a read has found. */
  string peer{};
  bool hasControl = false;
  /** What else a read has found. */
  string control{};
  bool isTruncated = false;
};

/**
 * A network socket, a timerfd or a signalfd. The program really holds a Unix socket whose other end is here, so the
 * real kernel takes care of epoll, dup, fork and close. That socket carries no data. It only shows whether the file is
 * ready.
 */
class VirtualFile : public std::enable_shared_from_this<VirtualFile> {
 public:
  virtual ~VirtualFile();
  /** These two never wait. They return a count or a negative error. */
  virtual long read(Thread &thread, const Descriptor &descriptor, Transfer &transfer) = 0;
  virtual long write(const Descriptor &, const string &, const Transfer &) { return -EINVAL; }
  /** The last descriptor has closed. */
  virtual void onClosed() {}
  virtual bool isStream() const { return false; }

  /** Gives the thread a descriptor for this file. Takes O_NONBLOCK and O_CLOEXEC. */
  long install(Thread &thread, int flags);
  /** Puts this file in the place of another. */
  void installAt(Thread &thread, int fd);
  /** Makes a program's unconnected Unix socket stand for this file. */
  void takeOver(Descriptor &descriptor);
  void markReadable();
  void markUnreadable(const Descriptor &descriptor);
  void markWritable();
  void markUnwritable(const Descriptor &descriptor);
  void markEndOfFile();
  /** From now on, only the descriptors that refer to the file keep it. */
  void hangUp();

 protected:
  /** As /proc shows it. 0 until the program has a descriptor. */
  ino_t shownInode() const;

  bool isWritable = true;

 private:
  Fd ownEnd;
  dev_t device = 0;
  ino_t inode = 0;
};

/** It is dropped whenever the program's own descriptor may close. */
struct Descriptor {
  Fd copy;
  struct stat status {};
  std::shared_ptr<VirtualFile> file;

  int flags() const { return fcntl(copy, F_GETFL); }
  bool isBlocking() const { return !(flags() & O_NONBLOCK); }
  /** What poll would find. */
  short readiness(short events) const;
  bool isStream() const { return file ? file->isStream() : socketOption<int>(SO_TYPE) == SOCK_STREAM; }
  /** Of the real socket. Zero if it is none. */
  template <class T>
  T socketOption(int name) const {
    T value{};
    socklen_t size = sizeof value;
    getsockopt(copy, SOL_SOCKET, name, &value, &size);
    return value;
  }
  template <class Kind>
  Kind *as() const {
    return dynamic_cast<Kind *>(file.get());
  }
};
using DescriptorRef = std::shared_ptr<Descriptor>;

DescriptorRef findDescriptor(const Thread &thread, int fd);
/** Fails with EBADF. */
DescriptorRef descriptorOf(const Thread &thread, int fd);
void forgetDescriptors(Process &process, unsigned first = 0, unsigned last = UINT_MAX);
void closeDescriptor(Thread &thread, int fd);

/** Is readable when there is something to reap. */
int virtualFileClosures();
void reapVirtualFiles();
