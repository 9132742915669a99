// See datagrams.h.
#include "datagrams.h"

#include <arpa/inet.h>

#include "interfaces.h"
#include "ports.h"

constexpr size_t datagramBytesMax = 65507;
/** Linux's default, and roughly what it charges for each datagram. */
constexpr size_t receiveBufferBytes = 212992;
constexpr size_t datagramOverheadBytes = 768;
constexpr int autoBindTriesMax = 100;
/** Linux's igmp_max_memberships. */
constexpr size_t groupsPerSocketMax = 20;

/** One entry for each socket that has joined. As on Linux, the container's other sockets then hear the group too. */
static std::multiset<in_addr_t> joinedGroups;

/** As on Linux, a full buffer drops the datagram silently. */
void DatagramSocket::enqueue(const Datagram &datagram) {
  if (queuedBytes > receiveBufferBytes) return;
  queuedBytes += datagram.data.size() + datagramOverheadBytes;
  queue.push_back(datagram);
  markReadable();
}

long DatagramSocket::read(Thread &thread, const Descriptor &descriptor, Transfer &transfer) {
  if (transfer.flags & MSG_ERRQUEUE) return -EAGAIN;
  if (queue.empty()) {
    markUnreadable(descriptor);
    if (error) return -std::exchange(error, 0);
    return hasInputEnded ? 0 : -EAGAIN;
  }
  const Datagram &first = queue.front();
  size_t size = first.data.size();
  size_t count = transfer.buffers.scatter(thread, 0, first.data);
  transfer.peer = first.source;
  transfer.control = first.control;
  transfer.isTruncated = count < size;
  if (!(transfer.flags & MSG_PEEK)) {
    queuedBytes -= size + datagramOverheadBytes;
    queue.pop_front();
    if (queue.empty() && !error) markUnreadable(descriptor);
  }
  return (transfer.flags & MSG_TRUNC) ? size : count;
}

long DatagramSocket::shutDown(int how) {
  if (how != SHUT_WR) {
    hasInputEnded = true;
    markEndOfFile();
  }
  return peer.port == 0 ? -ENOTCONN : 0;
}

long UdpSocket::bind(const string &address) {
  // Another container of the pod may have the port that seemed free.
  int tries = decode(address, EADDRNOTAVAIL).port == 0 ? autoBindTriesMax : 1;
  while (tries-- > 0) {
    if (long refusal = Socket::bind(address)) return refusal;
    try {
      udpPorts.join(*this, endpointsAt(own));
      return 0;
    } catch (CallError) {
      own = {};
    }
  }
  return -EADDRINUSE;
}

/** The first send or connect binds a socket to a free port. */
void UdpSocket::ensureBound() {
  if (own.port == 0 && bind(encode({})) != 0) fail(EAGAIN);
}

void UdpSocket::onClosed() {
  udpPorts.leave(*this);
  while (!groups.empty()) changeMembership(*groups.begin(), false);
}

void UdpSocket::changeMembership(in_addr_t group, bool joins) {
  if (!IN_MULTICAST(ntohl(group))) fail(EINVAL);
  if (joins) {
    if (groups.size() == groupsPerSocketMax) fail(ENOBUFS);
    // Programs join once for each interface.
    if (groups.insert(group).second) joinedGroups.insert(group);
  } else if (groups.erase(group)) {
    joinedGroups.erase(joinedGroups.find(group));
  }
}

void UdpSocket::setOption(int level, int name, const string &value) {
  if (level == SOL_IP && (name == IP_ADD_MEMBERSHIP || name == IP_DROP_MEMBERSHIP))
    return changeMembership(fromBytes<in_addr_t>(value), name == IP_ADD_MEMBERSHIP);
  if (level == SOL_IP && (name == MCAST_JOIN_GROUP || name == MCAST_LEAVE_GROUP)) {
    auto address = fromBytes<sockaddr_in>(bytesOf(fromBytes<group_req>(value).gr_group));
    return changeMembership(address.sin_addr.s_addr, name == MCAST_JOIN_GROUP);
  }
  Socket::setOption(level, name, value);
}

bool UdpSocket::hearsGroup(in_addr_t group, Endpoint source) const {
  if (own.ip != INADDR_ANY && own.ip != group) return false;
  if (peer.port != 0 && peer != source) return false;
  return group == INADDR_BROADCAST || joinedGroups.contains(group);
}

long UdpSocket::connect(Thread &, int, const string &address) {
  peer = fromBytes<sa_family_t>(address) == AF_UNSPEC ? Endpoint{} : decodeDestination(address);
  ensureBound();
  return 0;
}

string UdpSocket::ownAddress() const { return encode(peer.ip == INADDR_ANY ? own : ownEndFor(peer)); }

long UdpSocket::write(const Descriptor &, const string &data, const Transfer &transfer) {
  Endpoint destination = transfer.peer.empty() ? peer : decodeDestination(transfer.peer);
  if (destination.port == 0) return transfer.peer.empty() ? -EDESTADDRREQ : -EINVAL;
  if (data.size() > datagramBytesMax) return -EMSGSIZE;
  if (destination.ip == INADDR_BROADCAST && !option(SOL_SOCKET, SO_BROADCAST)) return -EACCES;
  if (error) return -std::exchange(error, 0);
  ensureBound();
  long kernelId = udpPorts.kernelIdOf({own.ip, own.port, destination.isIpv6});
  if (kernelId == 0) return -ENETUNREACH;
  bool loopsBack = destination.ip == INADDR_BROADCAST || option(SOL_IP, IP_MULTICAST_LOOP);
  kernel::notify(
      {"sendDatagram", kernelId, destination.ipText(), destination.kernelPort(), kernel::bytes(data), loopsBack});
  return data.size();
}

static string controlMessage(int level, int type, const string &data) {
  string message = bytesOf<size_t>(CMSG_LEN(data.size())) + bytesOf(level) + bytesOf(type) + data;
  message.resize(CMSG_SPACE(data.size()));
  return message;
}

string UdpSocket::packetInfo(Endpoint source, in_addr_t group) const {
  Endpoint local = ownEndFor(source);
  in_addr_t destination = group == INADDR_ANY ? local.ip : group;
  int index = source.isLoopback() ? loopbackIndex : ethernetIndex;
  if (option(SOL_IP, IP_PKTINFO))
    return controlMessage(SOL_IP, IP_PKTINFO, bytesOf(in_pktinfo{index, {local.ip}, {destination}}));
  if (!option(SOL_IPV6, IPV6_RECVPKTINFO)) return "";
  return controlMessage(SOL_IPV6, IPV6_PKTINFO,
                        bytesOf(fromBytes<sockaddr_in6>(encode(local)).sin6_addr) + bytesOf(index));
}

/** Any event but a datagram is an error, such as a closed port. Only a connected socket learns of those. */
void UdpSocket::onEvent(const Value &event) {
  if (event[0].text == "datagram") {
    Endpoint source = Endpoint::from(event[2], event[3]);
    in_addr_t group = event[5].text.empty() ? INADDR_ANY : inet_addr(event[5].text.c_str());
    enqueue({event[4].text, encode(source), packetInfo(source, group)});
  } else if (peer.port != 0) {
    error = kernel::errorNumber(event[2]);
    markReadable();
  }
}
