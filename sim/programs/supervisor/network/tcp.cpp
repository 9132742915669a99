// See tcp.h.
#include "tcp.h"

#include <netinet/tcp.h>

#include "../calls/blocking.h"
#include "../dispatch.h"
#include "ports.h"

/** After sending this much, a socket asks whether the other side has room. */
constexpr size_t sendBufferBytes = 128 * 1024;
/** Well below the kernel's window, so that reporting reads late never stalls a sender. */
constexpr size_t readReportBytes = 32 * 1024;
constexpr size_t backlogMax = 4096;

/** Those whose input has grown or run out in this turn, by id. */
static std::map<long, std::weak_ptr<VirtualFile>> changedInputs;

void TcpSocket::publishUnread() {
  for (const auto &[socketId, file] : std::exchange(changedInputs, {})) {
    auto socket = std::static_pointer_cast<TcpSocket>(file.lock());
    if (!socket || socket->state != State::Open) continue;
    bool hasUnread = socket->readableBytes() > 0;
    if (std::exchange(socket->hasReportedUnread, hasUnread) != hasUnread)
      kernel::notify({"hasUnread", socketId, hasUnread});
  }
}

TcpSocket::TcpSocket(int family, const Value &event)
    : Socket(family, SOCK_STREAM, event[2].integer()), state(State::Open), hasReportedConnect(true) {
  peer = Endpoint::from(event[3], event[4]);
}

long TcpSocket::request(void (TcpSocket::*onDone)(int)) {
  return kernel::request([this, onDone, self = weak_from_this()](int code) {
    if (auto keptAlive = self.lock()) (this->*onDone)(code);
  });
}

void TcpSocket::startConnecting(const Descriptor &descriptor, Endpoint destination) {
  if (own.port == 0) own.port = freePort();
  own = ownEndFor(destination);
  peer = destination;
  state = State::Connecting;
  markUnwritable(descriptor);
  kernel::notify({"connect", id, peer.ipText(), peer.kernelPort(), own.kernelPort(), request(&TcpSocket::onConnected)});
}

void TcpSocket::onConnected(int code) {
  if (state != State::Connecting) return;
  if (code) return abort(code);
  state = State::Open;
  markWritable();
  applyKeepAlive();
}

long TcpSocket::connect(Thread &thread, int fd, const string &address) {
  auto descriptor = descriptorOf(thread, fd);
  // This family dissolves a connection.
  if (fromBytes<sa_family_t>(address) == AF_UNSPEC) {
    abort(0);
    return 0;
  }
  if (state == State::Closed) {
    if (error) return -std::exchange(error, 0);
    if (domain == AF_UNIX) return -ECONNREFUSED;
    // Linux lets a socket try again.
    auto fresh = std::make_shared<TcpSocket>(domain);
    fresh->options = options;
    fresh->installAt(thread, fd);
    return fresh->connect(thread, fd, address);
  }
  if (state == State::New) {
    startConnecting(*descriptor, decodeDestination(address));
    thread.attempt.hasBegun = true;
  }
  if (state != State::Connecting) return isListening() || std::exchange(hasReportedConnect, true) ? -EISCONN : 0;
  if (domain == AF_UNIX) {
    // A Unix socket's connect is never left in progress.
    thread.wait.descriptors = {{descriptor, POLLOUT}};
    return parked;
  }
  long result = parkUntilReady(thread, descriptor, POLLOUT);
  if (result != -EAGAIN) return result;
  return thread.attempt.hasBegun ? -EINPROGRESS : -EALREADY;
}

long TcpSocket::listen(const Descriptor &descriptor) {
  if (state != State::New) return isListening() ? 0 : -EINVAL;
  reapVirtualFiles();
  if (own.port == 0) own.port = freePort();
  if (isPortTaken(own)) return -EADDRINUSE;
  tcpPorts.join(*this, endpointsAt(own));
  state = State::Listening;
  markUnwritable(descriptor);
  return 0;
}

bool TcpSocket::hears(Endpoint source) const { return backlog.size() < backlogMax && Socket::hears(source); }

void TcpSocket::stopListening() {
  for (const auto &waiting : std::exchange(backlog, {})) waiting->abort(ECONNRESET);
  tcpPorts.leave(*this);
}

/** The new socket inherits the listener's options. It gets a descriptor only when it is accepted. */
void TcpSocket::enqueue(const Value &event) {
  auto accepted = std::make_shared<TcpSocket>(domain, event);
  accepted->own = ownEndFor(accepted->peer);
  accepted->options = options;
  accepted->applyKeepAlive();
  backlog.push_back(accepted);
  markReadable();
}

long TcpSocket::accept(Thread &thread, const Descriptor &descriptor, int flags, string &client) {
  if (!isListening()) return -EINVAL;
  if (backlog.empty()) return -EAGAIN;
  auto accepted = backlog.front();
  long fd = accepted->install(thread, flags);
  accepted->catchUp();
  client = encode(accepted->peer);
  backlog.pop_front();
  if (backlog.empty()) markUnreadable(descriptor);
  return fd;
}

void TcpSocket::catchUp() {
  if (readableBytes() > 0) markReadable();
  if (hasInputEnded) markEndOfFile();
  if (state == State::Closed) hangUp();
}

long TcpSocket::read(Thread &thread, const Descriptor &descriptor, Transfer &transfer) {
  if (state == State::New || isListening()) return -ENOTCONN;
  if (transfer.flags & MSG_OOB) return -EINVAL;
  if (transfer.flags & MSG_ERRQUEUE) return -EAGAIN;
  if (readableBytes() == 0) {
    if (hasInputEnded || transfer.buffers.size() == 0) return 0;
    return state == State::Closed ? -std::exchange(error, 0) : -EAGAIN;
  }
  size_t done = thread.attempt.transferred;
  string data = incoming.substr(readOffset, transfer.buffers.size() - done);
  if (!(transfer.flags & MSG_TRUNC)) transfer.buffers.scatter(thread, done, data);
  if (transfer.flags & MSG_PEEK) return data.size();
  readOffset += data.size();
  unreportedReads += data.size();
  if (unreportedReads >= readReportBytes) kernel::notify({"consumed", id, std::exchange(unreportedReads, 0)});
  if (readableBytes() == 0) {
    markUnreadable(descriptor);
    changedInputs[id] = weak_from_this();
  }
  return data.size();
}

long TcpSocket::write(const Descriptor &descriptor, const string &data, const Transfer &transfer) {
  if (transfer.flags & MSG_OOB) return deny("send(MSG_OOB)", EOPNOTSUPP);
  if (transfer.flags & MSG_FASTOPEN) return -EOPNOTSUPP;
  if (error) return -std::exchange(error, 0);
  if (state == State::Connecting) return -EAGAIN;
  if (state != State::Open || hasOutputEnded) return -EPIPE;
  if (data.empty()) return 0;
  if (!isWritable) return -EAGAIN;
  // A write that fits into an empty buffer is never cut short.
  string taken = data.substr(0, sendBufferBytes);
  kernel::notify({"send", id, kernel::bytes(taken)});
  sentSinceRoom += taken.size();
  if (sentSinceRoom >= sendBufferBytes) {
    markUnwritable(descriptor);
    kernel::notify({"awaitRoom", id, request(&TcpSocket::onRoom)});
  }
  return taken.size();
}

void TcpSocket::onRoom(int) {
  sentSinceRoom = 0;
  markWritable();
}

long TcpSocket::shutDown(int how) {
  if (state == State::New || state == State::Closed) return -ENOTCONN;
  if (state != State::Open) {
    abort(ECONNRESET);
    return 0;
  }
  if (how != SHUT_WR) {
    hasInputEnded = true;
    markEndOfFile();
  }
  if (how != SHUT_RD && !std::exchange(hasOutputEnded, true)) {
    kernel::notify({"shutDown", id});
    markWritable();
  }
  return 0;
}

void TcpSocket::onEvent(const Value &event) {
  if (state == State::Closed) return;
  if (isListening()) return enqueue(event);
  if (event[0].text == "data") {
    incoming.erase(0, std::exchange(readOffset, 0));
    incoming += event[2].text;
    changedInputs[id] = weak_from_this();
    markReadable();
  } else if (event[2].text == "EOF") {
    hasInputEnded = true;
    markEndOfFile();
  } else {
    int code = kernel::errorNumber(event[2]);
    abort(code == ECONNRESET && hasInputEnded ? EPIPE : code);
  }
}

void TcpSocket::leaveNetwork(bool isReset) {
  if (isListening()) stopListening();
  else if (state == State::Connecting || state == State::Open) kernel::notify({"closeSocket", id, isReset});
  state = State::Closed;
}

void TcpSocket::abort(int code) {
  leaveNetwork(true);
  error = code;
  hangUp();
}

/** As on Linux, unread data or a linger time of 0 turns the close into a reset. */
void TcpSocket::onClosed() {
  auto lingering = fromBytes<linger>(options[{SOL_SOCKET, SO_LINGER}]);
  leaveNetwork(readableBytes() > 0 || (lingering.l_onoff && lingering.l_linger == 0));
}

string TcpSocket::peerAddress() const {
  if (state != State::Open) fail(ENOTCONN);
  return encode(peer);
}

/** The kernel runs the probes and the timeout. An idle time of 0 means no probes. */
void TcpSocket::applyKeepAlive() {
  if (state != State::Open) return;
  if (!options.contains({SOL_SOCKET, SO_KEEPALIVE}) && !options.contains({SOL_TCP, TCP_USER_TIMEOUT})) return;
  int idleSeconds = option(SOL_SOCKET, SO_KEEPALIVE) ? option(SOL_TCP, TCP_KEEPIDLE) : 0;
  kernel::notify({"keepAlive", id, idleSeconds, option(SOL_TCP, TCP_KEEPINTVL), option(SOL_TCP, TCP_KEEPCNT),
                  option(SOL_TCP, TCP_USER_TIMEOUT)});
}

void TcpSocket::setOption(int level, int name, const string &value) {
  bool isProbing = level == SOL_TCP && (name == TCP_KEEPIDLE || name == TCP_KEEPINTVL || name == TCP_KEEPCNT);
  if (isProbing && fromBytes<int>(value) < 1) fail(EINVAL);
  Socket::setOption(level, name, value);
  if (isProbing || (level == SOL_SOCKET && name == SO_KEEPALIVE) || (level == SOL_TCP && name == TCP_USER_TIMEOUT))
    applyKeepAlive();
}

string TcpSocket::getOption(int level, int name) {
  if (level == SOL_TCP && name == TCP_CONGESTION) return string("cubic") + '\0';
  if (level != SOL_TCP || name != TCP_INFO) return Socket::getOption(level, name);
  // Only its first field, the state, is filled in.
  string info(sizeof(tcp_info), 0);
  info[0] = shownState();
  return info;
}

int TcpSocket::shownState() const {
  if (state == State::Listening) return TCP_LISTEN;
  if (state == State::Connecting) return TCP_SYN_SENT;
  if (state == State::Open) return hasInputEnded ? TCP_CLOSE_WAIT : TCP_ESTABLISHED;
  return TCP_CLOSE;
}
