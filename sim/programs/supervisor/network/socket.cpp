// See socket.h.
#include "socket.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>

#include "../setup.h"
#include "ports.h"
#include "unix.h"

/** The default of ip_local_port_range. */
constexpr int firstEphemeralPort = 32768;
constexpr int ephemeralPorts = 28232;
constexpr size_t optionsPerSocketMax = 64;

struct DefaultOption {
  int level;
  int name;
  int value;
};
/** What Linux answers for options that a program hasn't set. Any other is 0. */
constexpr DefaultOption defaultOptions[] = {
    {SOL_SOCKET, SO_SNDBUF, 212992}, {SOL_SOCKET, SO_RCVBUF, 212992},
    {SOL_SOCKET, SO_RCVLOWAT, 1},    {SOL_IP, IP_TTL, 64},
    {SOL_IP, IP_MTU, 1500},          {SOL_TCP, TCP_MAXSEG, 1448},
    {SOL_TCP, TCP_KEEPIDLE, 7200},   {SOL_TCP, TCP_KEEPINTVL, 75},
    {SOL_TCP, TCP_KEEPCNT, 9},       {SOL_IP, IP_MULTICAST_LOOP, 1},
};

static std::map<long, Socket *> socketsById;

Endpoint Endpoint::from(const Value &ip, const Value &port) {
  int number = port.integer();
  return {inet_addr(ip.text.c_str()), number % portCount, number >= portCount};
}

string Endpoint::ipText() const { return inet_ntoa({ip}); }

long newSocketId() {
  static long last;
  return ++last;
}

Socket::Socket(int family, int kind, long acceptedId)
    : id(acceptedId ? acceptedId : newSocketId()), domain(family), type(kind) {
  socketsById[id] = this;
}

Socket::~Socket() { socketsById.erase(id); }

/** Returns false if no socket takes it. */
static bool deliverToOne(vector<Socket *> candidates, Endpoint source, const Value &event) {
  std::erase_if(candidates, [&](const Socket *each) { return !each->hears(source); });
  // With SO_REUSEPORT, the sender's port picks among the sockets, so that one sender always reaches the same.
  if (!candidates.empty()) candidates[source.port % candidates.size()]->onEvent(event);
  return !candidates.empty();
}

static void deliverToMembers(const vector<Socket *> &candidates, in_addr_t group, Endpoint source, const Value &event) {
  for (Socket *each : candidates) {
    if (each->hearsGroup(group, source)) each->onEvent(event);
  }
}

/** Connections and datagrams come for a port, which several sockets may share. Other events name their socket. */
void handleSocketEvent(const Value &event) {
  long id = event[1].integer();
  if (event[0].text == "accepted") {
    bool isTaken =
        deliverToOne(tcpPorts.socketsOf(id), Endpoint::from(event[3], event[4]), event) || acceptInTunnel(event);
    if (!isTaken) kernel::notify({"closeSocket", event[2].integer(), true});
    return;
  }
  if (event[0].text == "datagram") {
    Endpoint source = Endpoint::from(event[2], event[3]);
    const string &group = event[5].text;
    if (group.empty()) deliverToOne(udpPorts.socketsOf(id), source, event);
    else deliverToMembers(udpPorts.socketsOf(id), inet_addr(group.c_str()), source, event);
    return;
  }
  for (Socket *refused : udpPorts.socketsOf(id)) refused->onEvent(event);
  auto found = socketsById.find(id);
  if (found == socketsById.end()) return;
  auto keptAlive = found->second->shared_from_this();
  found->second->onEvent(event);
}

int Socket::shownState() const { return peer.port == 0 ? TCP_CLOSE : TCP_ESTABLISHED; }

/** /proc prints an address as the 32-bit words that it consists of in memory. */
static string inProcFormat(const string &address) {
  if (address.size() == sizeof(sockaddr_in)) {
    auto four = fromBytes<sockaddr_in>(address);
    return formatted("%08X:%04X", four.sin_addr.s_addr, ntohs(four.sin_port));
  }
  auto six = fromBytes<sockaddr_in6>(address);
  string text;
  for (uint32_t word : six.sin6_addr.s6_addr32) text += formatted("%08X", word);
  return text + formatted(":%04X", ntohs(six.sin6_port));
}

string Socket::describeIn(int family, int kind) const {
  if (family != domain || kind != type || own.port == 0) return "";
  if (isStream() && shownState() == TCP_CLOSE) return "";
  Endpoint local = peer.port == 0 ? own : ownEndFor(peer);
  // The fields that stay 0 are the send queue, the timers and the owner.
  return formatted("%s %s %02X 00000000:%08zX 00:00000000 00000000     0        0 %lu 1 0000000000000000 0 0 0 0 0",
                   inProcFormat(encode(local)).c_str(), inProcFormat(encode(peer)).c_str(), shownState(),
                   readableBytes(), shownInode());
}

string describeSockets(int family, int kind) {
  reapVirtualFiles();
  string text = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n";
  int number = 0;
  for (const auto &[id, socket] : socketsById) {
    string line = socket->describeIn(family, kind);
    if (!line.empty()) text += formatted("%4d: %s\n", number++, line.c_str());
  }
  return text;
}

Endpoint Socket::decode(const string &address, int errorForIpv6) const {
  if (address.size() < sizeof(sockaddr_in)) fail(EINVAL);
  auto four = fromBytes<sockaddr_in>(address);
  if (four.sin_family == AF_INET || four.sin_family == AF_UNSPEC) return {four.sin_addr.s_addr, ntohs(four.sin_port)};
  if (four.sin_family != domain) fail(EAFNOSUPPORT);
  auto six = fromBytes<sockaddr_in6>(address);
  if (IN6_IS_ADDR_LOOPBACK(&six.sin6_addr)) return Endpoint::ipv6Loopback(ntohs(six.sin6_port));
  if (!IN6_IS_ADDR_V4MAPPED(&six.sin6_addr) && !IN6_IS_ADDR_UNSPECIFIED(&six.sin6_addr)) fail(errorForIpv6);
  return {six.sin6_addr.s6_addr32[3], ntohs(six.sin6_port)};
}

Endpoint Socket::decodeDestination(const string &address) const {
  Endpoint destination = decode(address, ENETUNREACH);
  if (destination.ip == INADDR_ANY) destination.ip = htonl(INADDR_LOOPBACK);
  return destination;
}

string Socket::encode(Endpoint endpoint) const {
  if (domain == AF_UNIX) return bytesOf<sa_family_t>(AF_UNIX);
  if (domain == AF_INET) return bytesOf(sockaddr_in{AF_INET, htons(endpoint.port), {endpoint.ip}, {}});
  sockaddr_in6 six{AF_INET6, htons(endpoint.port), 0, {}, 0};
  if (endpoint.ip != INADDR_ANY) six.sin6_addr.s6_addr32[2] = htonl(0xffff);
  six.sin6_addr.s6_addr32[3] = endpoint.ip;
  if (endpoint.isIpv6) six.sin6_addr = in6addr_loopback;
  return bytesOf(six);
}

string Socket::peerAddress() const {
  if (peer.port == 0) fail(ENOTCONN);
  return encode(peer);
}

Endpoint Socket::ownEndFor(Endpoint other) const {
  if (own.ip != INADDR_ANY) return own;
  return {other.isLoopback() ? htonl(INADDR_LOOPBACK) : setup.ip, own.port, other.isIpv6};
}

vector<Endpoint> Socket::endpointsAt(Endpoint bound) const {
  if (domain != AF_INET6 || bound.ip != INADDR_ANY) return {bound};
  if (option(IPPROTO_IPV6, IPV6_V6ONLY)) return {Endpoint::ipv6Loopback(bound.port)};
  return {bound, Endpoint::ipv6Loopback(bound.port)};
}

static bool overlap(const vector<Endpoint> &some, const vector<Endpoint> &others) {
  auto collide = [](Endpoint one, Endpoint other) {
    return one.isIpv6 == other.isIpv6 && (one.ip == other.ip || one.ip == INADDR_ANY || other.ip == INADDR_ANY);
  };
  return std::ranges::find_first_of(some, others, collide) != some.end();
}

/** Both sockets must agree to share a port. SO_REUSEADDR never shares it with a listener. */
bool Socket::isPortTaken(Endpoint wanted) const {
  for (const auto &[otherId, other] : socketsById) {
    if (other == this || other->type != type || other->own.port != wanted.port) continue;
    if (!overlap(endpointsAt(wanted), other->endpointsAt(other->own))) continue;
    bool sharesPort = option(SOL_SOCKET, SO_REUSEPORT) && other->option(SOL_SOCKET, SO_REUSEPORT);
    bool reusesAddress = option(SOL_SOCKET, SO_REUSEADDR) && other->option(SOL_SOCKET, SO_REUSEADDR);
    if (!sharesPort && (!reusesAddress || other->isListening())) return true;
  }
  return false;
}

/** The seed picks the first, so that a restarted program rarely uses the ports of its last life. */
int Socket::freePort() const {
  static uint64_t next = dataRandom.next() % ephemeralPorts;
  for (int tries = 0; tries < ephemeralPorts; tries++) {
    int port = firstEphemeralPort + next++ % ephemeralPorts;
    if (!isPortTaken({INADDR_ANY, port})) return port;
  }
  fail(EADDRNOTAVAIL);
}

long Socket::bind(const string &address) {
  Endpoint wanted = decode(address, EADDRNOTAVAIL);
  if (own.port != 0) return -EINVAL;
  bool isOwn = wanted.ip == INADDR_ANY || wanted.ip == setup.ip || wanted.isLoopback();
  if (!isOwn && !IN_MULTICAST(ntohl(wanted.ip))) return -EADDRNOTAVAIL;
  reapVirtualFiles();
  if (wanted.port == 0) wanted.port = freePort();
  if (isPortTaken(wanted)) return -EADDRINUSE;
  own = wanted;
  return 0;
}

int Socket::option(int level, int name) const {
  if (auto found = options.find({level, name}); found != options.end()) return fromBytes<int>(found->second);
  for (const DefaultOption &usual : defaultOptions) {
    if (usual.level == level && usual.name == name) return usual.value;
  }
  return 0;
}

string Socket::getOption(int level, int name) {
  if (level == SOL_IP && name == IP_OPTIONS) return "";
  if (level != SOL_SOCKET) return bytesOf(option(level, name));
  switch (name) {
    case SO_ERROR: return bytesOf(std::exchange(error, 0));
    case SO_TYPE: return bytesOf(type);
    case SO_DOMAIN: return bytesOf(domain);
    case SO_PROTOCOL: return bytesOf<int>(isStream() ? IPPROTO_TCP : IPPROTO_UDP);
    case SO_ACCEPTCONN: return bytesOf<int>(isListening());
    case SO_LINGER: return bytesOf(fromBytes<linger>(options[{level, name}]));
    case SO_PEERCRED: return bytesOf(ucred{0, unchangedId, unchangedId});
    default: return bytesOf(option(level, name));
  }
}

void Socket::setOption(int level, int name, const string &value) {
  // These would change what reads and writes mean.
  bool isOffload =
      level == IPPROTO_UDP || (level == SOL_TCP && name == TCP_ULP) || (level == SOL_SOCKET && name == SO_ZEROCOPY);
  if (isOffload || (level == SOL_IPV6 && domain != AF_INET6)) fail(ENOPROTOOPT);
  if (level == SOL_SOCKET && value.size() < sizeof(int)) fail(EINVAL);
  if (options.size() >= optionsPerSocketMax) fail(ENOMEM);
  options[{level, name}] = value;
}
