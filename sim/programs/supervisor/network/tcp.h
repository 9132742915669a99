// TCP sockets. The simulated kernel carries their bytes.
//
// The supervisor keeps each socket's state and the bytes that have arrived. The kernel decides about delays, losses and
// resets, and holds back a sender whose receiver doesn't read. For that, a socket reports how much it has `consumed`.
#pragma once

#include "socket.h"

class TcpSocket : public Socket {
 public:
  explicit TcpSocket(int family) : Socket(family, SOCK_STREAM) {}
  /** From the event `accepted`. */
  TcpSocket(int family, const Value &event);

  long connect(Thread &thread, int fd, const string &address) override;
  long listen(const Descriptor &descriptor) override;
  long accept(Thread &thread, const Descriptor &descriptor, int flags, string &client) override;
  long read(Thread &thread, const Descriptor &descriptor, Transfer &transfer) override;
  long write(const Descriptor &descriptor, const string &data, const Transfer &transfer) override;
  long shutDown(int how) override;
  size_t readableBytes() const override { return incoming.size() - readOffset; }
  string peerAddress() const override;
  string getOption(int level, int name) override;
  void setOption(int level, int name, const string &value) override;
  bool hears(Endpoint source) const override;
  void onEvent(const Value &event) override;
  void onClosed() override;

  void startConnecting(const Descriptor &descriptor, Endpoint destination);
  /** Shows an accepted socket's new descriptor what has happened so far. */
  void catchUp();
  void abort(int code);

  /** Before each wait. If the container is killed, its connections with unread data are reset. */
  static void publishUnread();

 private:
  enum class State { New, Listening, Connecting, Open, Closed };

  bool isListening() const override { return state == State::Listening; }
  int shownState() const override;
  void enqueue(const Value &event);
  void stopListening();
  void leaveNetwork(bool isReset);
  void applyKeepAlive();
  /** The answer is dropped if the socket has gone by then. */
  long request(void (TcpSocket::*onDone)(int error));
  void onConnected(int code);
  void onRoom(int code);

  State state = State::New;
  /** Connections that are established but not accepted. They can already receive data. */
  std::deque<std::shared_ptr<TcpSocket>> backlog;
  string incoming;
  /** How much of `incoming` has been read. That part is dropped when more arrives. */
  size_t readOffset = 0;
  size_t unreportedReads = 0;
  size_t sentSinceRoom = 0;
  /** The first `connect` after the handshake returns 0, and later ones EISCONN. */
  bool hasReportedConnect = false;
  bool hasReportedUnread = false;
  bool hasInputEnded = false;
  bool hasOutputEnded = false;
};
