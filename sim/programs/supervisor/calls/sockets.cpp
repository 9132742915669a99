// See sockets.h.
#include "sockets.h"

#include <linux/capability.h>
#include <linux/netlink.h>

#include "../dispatch.h"
#include "../network/datagrams.h"
#include "../network/interfaces.h"
#include "../network/tcp.h"
#include "../network/unix.h"
#include "io.h"

constexpr int optionBytesMax = 256;

static DescriptorRef socketDescriptor(const Thread &thread, int fd) {
  auto descriptor = descriptorOf(thread, fd);
  if (!S_ISSOCK(descriptor->status.st_mode) || (descriptor->file && !descriptor->as<Socket>())) fail(ENOTSOCK);
  return descriptor;
}

/** Null for a Unix socket. */
static Socket *socketAt(const Thread &thread, int fd) { return socketDescriptor(thread, fd)->as<Socket>(); }

static string loadAddress(const Thread &thread, Address from, socklen_t size) {
  if (size > sizeof(sockaddr_storage)) fail(EINVAL);
  return loadBytes(thread, from, size);
}

static string loadDestination(const Thread &thread, Address from, socklen_t size) {
  string address = from ? loadAddress(thread, from, size) : "";
  checkUnixDestination(thread, address);
  return address;
}

static string destinationOf(const Thread &thread, const msghdr &message) {
  return loadDestination(thread, reinterpret_cast<Address>(message.msg_name), message.msg_namelen);
}

/** A raw socket counts as missing from the simulator only for a thread that Linux would have given one. */
static std::shared_ptr<Socket> makeSocket(const Credentials &who, int domain, int type, int protocol) {
  if (domain == AF_NETLINK && protocol == NETLINK_ROUTE) return makeNetlinkSocket();
  if (domain == AF_NETLINK) fail(EPROTONOSUPPORT);
  if (domain != AF_INET && domain != AF_INET6) fail(EAFNOSUPPORT);
  if (type == SOCK_STREAM && (protocol == 0 || protocol == IPPROTO_TCP)) return std::make_shared<TcpSocket>(domain);
  if (type == SOCK_DGRAM && (protocol == 0 || protocol == IPPROTO_UDP)) return std::make_shared<UdpSocket>(domain);
  if (type == SOCK_RAW) fail(who.can(CAP_NET_RAW) ? -deny("socket(SOCK_RAW)", EPERM) : EPERM);
  fail(EPROTONOSUPPORT);
}

long createSocket(Thread &thread, int domain, int type, int protocol) {
  if (domain == AF_UNIX) return passThrough;
  int flags = type & (SOCK_NONBLOCK | SOCK_CLOEXEC);
  return makeSocket(thread.credentials, domain, type & ~flags, protocol)->install(thread, flags);
}

long bindSocket(Thread &thread, int fd, Address address, int size) {
  Socket *socket = socketAt(thread, fd);
  string name = loadAddress(thread, address, size);
  return socket ? socket->bind(name) : bindUnixSocket(thread, fd, name);
}

long connectSocket(Thread &thread, int fd, Address address, int size) {
  Socket *socket = socketAt(thread, fd);
  string name = loadAddress(thread, address, size);
  return socket ? socket->connect(thread, fd, name) : connectUnixSocket(thread, fd, name);
}

long listenOnSocket(Thread &thread, int fd) {
  Socket *socket = socketAt(thread, fd);
  return socket ? socket->listen(*descriptorOf(thread, fd)) : passThrough;
}

long acceptConnection(Thread &thread, int fd, Address address, Address sizeAt, int flags) {
  auto descriptor = socketDescriptor(thread, fd);
  if (!descriptor->file) return acceptUnixSocket(thread, descriptor);
  string client;
  long accepted = descriptor->as<Socket>()->accept(thread, *descriptor, flags, client);
  if (accepted == -EAGAIN) return parkUntilReady(thread, descriptor, POLLIN);
  if (accepted >= 0 && address) storeSized(thread, address, sizeAt, client);
  return accepted;
}

long shutDownSocket(Thread &thread, int fd, int how) {
  Socket *socket = socketAt(thread, fd);
  if (how < SHUT_RD || how > SHUT_RDWR) return -EINVAL;
  return socket ? socket->shutDown(how) : passThrough;
}

long getOwnAddress(Thread &thread, int fd, Address to, Address sizeAt) {
  const Socket *socket = socketAt(thread, fd);
  if (!socket) return passThrough;
  storeSized(thread, to, sizeAt, socket->ownAddress());
  return 0;
}

long getPeerAddress(Thread &thread, int fd, Address to, Address sizeAt) {
  const Socket *socket = socketAt(thread, fd);
  if (!socket) return passThrough;
  storeSized(thread, to, sizeAt, socket->peerAddress());
  return 0;
}

/** The real socket keeps these, whatever it stands for. */
static bool isTimeoutOption(int level, int name) {
  return level == SOL_SOCKET && (name == SO_RCVTIMEO || name == SO_SNDTIMEO);
}

long setSocketOption(Thread &thread, int fd, int level, int name, Address value, int size) {
  Socket *socket = socketAt(thread, fd);
  // Its messages would carry real times.
  if (!socket && (name == SO_TIMESTAMP || name == SO_TIMESTAMPNS)) return 0;
  if (!socket || isTimeoutOption(level, name)) return passThrough;
  socket->setOption(level, name, loadBytes(thread, value, std::min(size, optionBytesMax)));
  return 0;
}

long getSocketOption(Thread &thread, int fd, int level, int name, Address to, Address sizeAt) {
  Socket *socket = socketAt(thread, fd);
  if (!socket && level == SOL_SOCKET && name == SO_PEERCRED) return getPeerCredentials(thread, to, sizeAt);
  if (!socket || isTimeoutOption(level, name)) return passThrough;
  size_t room = load<socklen_t>(thread, sizeAt);
  storeSized(thread, to, sizeAt, socket->getOption(level, name).substr(0, room));
  return 0;
}

long sendTo(Thread &thread, int fd, const Buffers &buffers, int flags, Address address, int size) {
  Transfer transfer{.buffers = buffers, .flags = flags, .flagsIndex = 3};
  transfer.peer = loadDestination(thread, address, size);
  return writeTo(thread, socketDescriptor(thread, fd), transfer);
}

long receiveFrom(Thread &thread, int fd, const Buffers &buffers, int flags, Address address, Address sizeAt) {
  auto descriptor = socketDescriptor(thread, fd);
  Transfer transfer{.buffers = buffers, .flags = flags, .flagsIndex = 3};
  long count = readFrom(thread, descriptor, transfer);
  if (count >= 0 && descriptor->file && address) storeSized(thread, address, sizeAt, transfer.peer);
  return count;
}

static Transfer transferOf(const Thread &thread, const msghdr &message, int flags) {
  if (message.msg_iovlen > IOV_MAX) fail(EMSGSIZE);
  Buffers buffers(thread, reinterpret_cast<Address>(message.msg_iov), message.msg_iovlen);
  return {.buffers = buffers, .flags = flags, .flagsIndex = 2, .hasControl = message.msg_controllen > 0};
}

long sendMessage(Thread &thread, int fd, Address header, int flags) {
  auto descriptor = socketDescriptor(thread, fd);
  auto message = load<msghdr>(thread, header);
  Transfer transfer = transferOf(thread, message, flags);
  transfer.peer = destinationOf(thread, message);
  return writeTo(thread, descriptor, transfer);
}

long receiveMessage(Thread &thread, int fd, Address header, int flags) {
  auto descriptor = socketDescriptor(thread, fd);
  auto message = load<msghdr>(thread, header);
  Transfer transfer = transferOf(thread, message, flags);
  long count = readFrom(thread, descriptor, transfer);
  if (count < 0 || !descriptor->file) return count;
  if (message.msg_name) {
    storeSized(thread, reinterpret_cast<Address>(message.msg_name), header + offsetof(msghdr, msg_namelen),
               transfer.peer);
  }
  int found = transfer.isTruncated ? MSG_TRUNC : 0;
  if (transfer.control.size() > message.msg_controllen) {
    transfer.control.clear();
    found |= MSG_CTRUNC;
  }
  storeBytes(thread, reinterpret_cast<Address>(message.msg_control), transfer.control);
  store(thread, header + offsetof(msghdr, msg_controllen), transfer.control.size());
  store(thread, header + offsetof(msghdr, msg_flags), found);
  return count;
}

/** sendmmsg and recvmmsg, without waiting. An error after the first message only ends the batch. */
static long transferReadyMessages(Thread &thread, int fd, Address headers, unsigned count, int flags, short direction) {
  auto descriptor = socketDescriptor(thread, fd);
  if (!descriptor->file) {
    for (const mmsghdr &each : loadArray<mmsghdr>(thread, headers, direction == POLLOUT ? count : 0)) {
      destinationOf(thread, each.msg_hdr);
    }
    return runCall(thread, thread.registers.call, {fd, static_cast<long>(headers), count, flags, 0});
  }
  // On a stream, a message that was cut short must be the last.
  long countMax = std::min<long>(count, descriptor->isStream() ? 1 : IOV_MAX);
  for (long done = 0; done < countMax; done++) {
    Address header = headers + done * sizeof(mmsghdr);
    long size =
        direction == POLLIN ? receiveMessage(thread, fd, header, flags) : sendMessage(thread, fd, header, flags);
    if (size < 0) return done > 0 ? done : size;
    store<unsigned>(thread, header + offsetof(mmsghdr, msg_len), size);
    thread.attempt.transferred = 0;
  }
  return countMax;
}

long transferMessages(Thread &thread, int fd, Address headers, unsigned count, int flags, short direction) {
  long result = transferReadyMessages(thread, fd, headers, count, flags | MSG_DONTWAIT, direction);
  return result == -EAGAIN && !(flags & MSG_DONTWAIT) ? parkUntilReady(thread, descriptorOf(thread, fd), direction)
                                                      : result;
}
