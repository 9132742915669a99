// See descriptors.h.
//
// The supervisor looks at a program's descriptor through a copy from pidfd_getfd, and keeps that until the program
// closes or replaces the descriptor. The copy shares the open file, and so its offset and flags.
#include "descriptors.h"

#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "calls/locks.h"
#include "files/inodes.h"
#include "tracer.h"

/** With the smallest send buffer, this much unread data keeps a socket from being writable. */
constexpr size_t plugBytes = 1500;
constexpr sockaddr_un switchboardName{AF_UNIX, "\0shoal-supervisor"};

/** Both are keyed by the inode of the program's end. */
static std::map<ino_t, VirtualFile *> virtualFiles;
static std::map<ino_t, std::shared_ptr<VirtualFile>> connectedFiles;

short Descriptor::readiness(short events) const {
  pollfd polled{copy, events, 0};
  TEMP_FAILURE_RETRY(poll(&polled, 1, 0));
  return polled.revents;
}

DescriptorRef findDescriptor(const Thread &thread, int fd) {
  auto &known = thread.process->descriptors;
  if (auto found = known.find(fd); found != known.end()) return found->second;
  long copy = syscall(SYS_pidfd_getfd, int{thread.process->pidfd}, fd, 0);
  if (copy < 0 && errno == EBADF) return nullptr;
  auto descriptor = std::make_shared<Descriptor>();
  descriptor->copy = Fd(must(copy, "copy a descriptor"));
  fstat(descriptor->copy, &descriptor->status);
  if (S_ISSOCK(descriptor->status.st_mode) && virtualFiles.contains(descriptor->status.st_ino)) {
    descriptor->file = virtualFiles[descriptor->status.st_ino]->shared_from_this();
  }
  known[fd] = descriptor;
  return descriptor;
}

DescriptorRef descriptorOf(const Thread &thread, int fd) {
  auto descriptor = findDescriptor(thread, fd);
  if (!descriptor) fail(EBADF);
  return descriptor;
}

void forgetDescriptors(Process &process, unsigned first, unsigned last) {
  if (first > last || first > INT_MAX) return;
  auto &known = process.descriptors;
  known.erase(known.lower_bound(first), known.upper_bound(std::min<unsigned>(last, INT_MAX)));
  locksMayHaveChanged = true;
}

void closeDescriptor(Thread &thread, int fd) {
  forgetDescriptors(*thread.process, fd, fd);
  runCall(thread, SYS_close, {fd});
}

/** An epoll instance over the supervisor's ends. One hangs up when the last copy of the program's end has closed. */
int virtualFileClosures() {
  static int closures = must(epoll_create1(EPOLL_CLOEXEC), "watch sockets");
  return closures;
}

void reapVirtualFiles() {
  for (epoll_event event{}; epoll_wait(virtualFileClosures(), &event, 1, 0) == 1;) {
    auto file = connectedFiles.at(ino_t{event.data.u64});
    file->hangUp();
    file->onClosed();
  }
}

/** Returns the other end. */
static Fd connectToSupervisor(int programEnd) {
  static Fd switchboard;
  const auto *name = reinterpret_cast<const sockaddr *>(&switchboardName);
  if (switchboard < 0) {
    switchboard = Fd(must(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0), "make a socket"));
    must(bind(switchboard, name, sizeof switchboardName), "bind a socket");
    must(listen(switchboard, 1), "listen on a socket");
  }
  must(connect(programEnd, name, sizeof switchboardName), "connect a socket");
  return Fd(must(accept4(switchboard, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC), "accept a socket"));
}

VirtualFile::~VirtualFile() { virtualFiles.erase(inode); }

long VirtualFile::install(Thread &thread, int flags) {
  if (flags & ~(O_NONBLOCK | O_CLOEXEC)) fail(EINVAL);
  long fd = runCall(thread, SYS_socket, {AF_UNIX, SOCK_STREAM | flags, 0});
  if (fd < 0) fail(-fd);
  takeOver(*descriptorOf(thread, fd));
  return fd;
}

/** Connects the program's Unix socket to an end of the supervisor's, through which that controls its readiness. */
void VirtualFile::takeOver(Descriptor &descriptor) {
  descriptor.file = shared_from_this();
  int smallest = 0;
  setsockopt(descriptor.copy, SOL_SOCKET, SO_SNDBUF, &smallest, sizeof smallest);
  ownEnd = connectToSupervisor(descriptor.copy);
  device = descriptor.status.st_dev;
  inode = descriptor.status.st_ino;
  virtualFiles[inode] = this;
  connectedFiles[inode] = descriptor.file;
  epoll_event event{EPOLLHUP, {.u64 = inode}};
  must(epoll_ctl(virtualFileClosures(), EPOLL_CTL_ADD, ownEnd, &event), "watch a socket");
}

ino_t VirtualFile::shownInode() const { return inode ? shownInodeNumber({device, inode}) : 0; }

void VirtualFile::installAt(Thread &thread, int fd) {
  bool closesOnExec = runCall(thread, SYS_fcntl, {fd, F_GETFD}) & FD_CLOEXEC;
  long temporary = install(thread, descriptorOf(thread, fd)->flags() & O_NONBLOCK);
  forgetDescriptors(*thread.process, fd, fd);
  runCall(thread, SYS_dup3, {temporary, fd, closesOnExec ? O_CLOEXEC : 0});
  closeDescriptor(thread, temporary);
}

static void discardInput(int socket) {
  char ignored[pageBytes];
  while (recv(socket, ignored, sizeof ignored, MSG_DONTWAIT) == sizeof ignored) continue;
}

/** Each call is a new edge for epoll. */
void VirtualFile::markReadable() {
  if (ownEnd >= 0) send(ownEnd, "", 1, 0);
}

void VirtualFile::markUnreadable(const Descriptor &descriptor) { discardInput(descriptor.copy); }

void VirtualFile::markWritable() {
  if (!std::exchange(isWritable, true)) discardInput(ownEnd);
}

/** Fills the send buffer of the program's end with the plug, which `markWritable` drains. */
void VirtualFile::markUnwritable(const Descriptor &descriptor) {
  static const char plug[plugBytes] = {};
  if (std::exchange(isWritable, false)) send(descriptor.copy, plug, sizeof plug, MSG_DONTWAIT);
}

void VirtualFile::markEndOfFile() { shutdown(ownEnd, SHUT_WR); }

void VirtualFile::hangUp() {
  ownEnd = Fd();
  connectedFiles.erase(inode);
}
