// What TCP, UDP and netlink sockets have in common. As under Docker, the only IPv6 address is ::1.
#pragma once

#include <netinet/in.h>

#include "../descriptors.h"

constexpr int portCount = 65536;

struct Endpoint {
  /** In network order. */
  in_addr_t ip = INADDR_ANY;
  int port = 0;
  /** The simulated kernel knows only IPv4. To it, ::1 is 127.0.0.1 with a second range of ports. */
  bool isIpv6 = false;

  static Endpoint from(const Value &ip, const Value &port);
  static Endpoint ipv6Loopback(int port) { return {htonl(INADDR_LOOPBACK), port, true}; }
  string ipText() const;
  int kernelPort() const { return isIpv6 ? portCount + port : port; }
  bool isLoopback() const { return ntohl(ip) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET; }
  bool operator==(const Endpoint &) const = default;
};

/** Addresses are the bytes of a sockaddr. Methods return what their system call does. */
class Socket : public VirtualFile {
 public:
  /** The kernel chooses the id of an accepted socket. */
  Socket(int family, int kind, long acceptedId = 0);
  ~Socket() override;

  virtual long bind(const string &address);
  virtual long connect(Thread &thread, int fd, const string &address) = 0;
  virtual long listen(const Descriptor &) { return -EOPNOTSUPP; }
  virtual long accept(Thread &, const Descriptor &, int /* flags */, string & /* client */) { return -EOPNOTSUPP; }
  virtual long shutDown(int how) = 0;
  virtual size_t readableBytes() const = 0;
  /** Whether it takes a connection or a datagram that has come to its port from there. */
  virtual bool hears(Endpoint source) const { return own.ip == INADDR_ANY || own.isLoopback() == source.isLoopback(); }
  /** Whether it takes a datagram that was sent to this multicast group, or as a broadcast. */
  virtual bool hearsGroup(in_addr_t /* group */, Endpoint /* source */) const { return false; }
  virtual void onEvent(const Value &) {}
  virtual string ownAddress() const { return encode(own); }
  /** Fails with ENOTCONN. */
  virtual string peerAddress() const;
  virtual string getOption(int level, int name);
  virtual void setOption(int level, int name, const string &value);
  bool isStream() const override { return type == SOCK_STREAM; }
  /** Its line in the table of this family and type, after the number. Empty if it belongs in another, or in none. */
  string describeIn(int family, int kind) const;

 protected:
  /** An IPv6 address that the container lacks fails with the given error. */
  Endpoint decode(const string &address, int errorForIpv6) const;
  Endpoint decodeDestination(const string &address) const;
  string encode(Endpoint endpoint) const;
  int option(int level, int name) const;
  /** Where it can be reached once it is bound there: in IPv4, IPv6 or both. */
  vector<Endpoint> endpointsAt(Endpoint bound) const;
  /** Its own end, as the other one sees it. */
  Endpoint ownEndFor(Endpoint other) const;
  virtual bool isListening() const { return false; }
  /** A state of TCP, with which Linux describes UDP sockets too. */
  virtual int shownState() const;
  bool isPortTaken(Endpoint wanted) const;
  int freePort() const;

  const long id;
  const int domain;
  const int type;
  Endpoint own;
  Endpoint peer;
  /** The next call reports it, once. */
  int error = 0;
  std::map<std::pair<int, int>, string> options;
};

/** The text of /proc/net/tcp and its kin, from which netstat and ss list the container's sockets. */
string describeSockets(int family, int kind);
long newSocketId();
void handleSocketEvent(const Value &event);
