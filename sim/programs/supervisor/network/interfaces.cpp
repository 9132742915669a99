// See interfaces.h.
#include "interfaces.h"

#include <linux/rtnetlink.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <sys/ioctl.h>

#include "../setup.h"
#include "datagrams.h"

struct Interface {
  int index;
  string name;
  in_addr_t ip;
  uint8_t prefixLength;
  unsigned flags;
  int mtu;
  uint16_t hardwareType;
  string hardwareAddress;

  in_addr_t netmask() const { return htonl(~0U << (32 - prefixLength)); }
};

static std::array<Interface, 2> interfaces() {
  constexpr unsigned up = IFF_UP | IFF_RUNNING;
  return {{{loopbackIndex, "lo", htonl(INADDR_LOOPBACK), 8, up | IFF_LOOPBACK, 65536, ARPHRD_LOOPBACK, string(6, 0)},
           {ethernetIndex, "eth0", setup.ip, 24, up | IFF_BROADCAST | IFF_MULTICAST, 1500, ARPHRD_ETHER,
            "\x02\x42" + bytesOf(setup.ip)}}};
}

static in_addr_t gatewayIp() { return (setup.ip & interfaces()[1].netmask()) | htonl(1); }

string describeRoutes() {
  return formatted(
      "Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\tMTU\tWindow\tIRTT\n"
      "eth0\t00000000\t%08X\t0003\t0\t0\t0\t00000000\t0\t0\t0\n",
      gatewayIp());
}

/** One attribute of a netlink message, padded to its alignment. */
static string attribute(uint16_t type, const string &value) {
  string bytes = bytesOf(rtattr{static_cast<uint16_t>(RTA_LENGTH(value.size())), type}) + value;
  bytes.resize(RTA_SPACE(value.size()));
  return bytes;
}

static string describeLink(const Interface &link) {
  return bytesOf(ifinfomsg{AF_UNSPEC, 0, link.hardwareType, link.index, link.flags, 0}) +
         attribute(IFLA_IFNAME, link.name + '\0') + attribute(IFLA_MTU, bytesOf(link.mtu)) +
         attribute(IFLA_TXQLEN, bytesOf(0)) + attribute(IFLA_ADDRESS, link.hardwareAddress);
}

static string describeAddress(const Interface &link) {
  uint8_t scope = link.index == loopbackIndex ? RT_SCOPE_HOST : RT_SCOPE_UNIVERSE;
  return bytesOf(ifaddrmsg{AF_INET, link.prefixLength, IFA_F_PERMANENT, scope, static_cast<unsigned>(link.index)}) +
         attribute(IFA_ADDRESS, bytesOf(link.ip)) + attribute(IFA_LOCAL, bytesOf(link.ip)) +
         attribute(IFA_LABEL, link.name + '\0');
}

static string describeDefaultRoute() {
  return bytesOf(rtmsg{AF_INET, 0, 0, 0, RT_TABLE_MAIN, RTPROT_BOOT, RT_SCOPE_UNIVERSE, RTN_UNICAST, 0}) +
         attribute(RTA_GATEWAY, bytesOf(gatewayIp())) + attribute(RTA_OIF, bytesOf(ethernetIndex));
}

/** It answers the requests for whole lists. */
class NetlinkSocket : public DatagramSocket {
 public:
  NetlinkSocket() : DatagramSocket(AF_NETLINK) {}
  long bind(const string &) override { return 0; }
  long connect(Thread &, int, const string &) override { return 0; }
  string ownAddress() const override { return bytesOf(sockaddr_nl{AF_NETLINK, 0, static_cast<uint32_t>(id), 0}); }

  long write(const Descriptor &, const string &data, const Transfer &) override {
    if (data.size() <= sizeof(nlmsghdr)) return -EINVAL;
    auto request = fromBytes<nlmsghdr>(data);
    if (!(request.nlmsg_flags & NLM_F_ROOT)) {
      reply(request, NLMSG_ERROR, bytesOf(nlmsgerr{-EOPNOTSUPP, request}));
      return data.size();
    }
    bool wantsIpv4 = data[sizeof request] != AF_INET6;
    for (const Interface &link : interfaces()) {
      if (request.nlmsg_type == RTM_GETLINK) reply(request, RTM_NEWLINK, describeLink(link));
      if (request.nlmsg_type == RTM_GETADDR && wantsIpv4) reply(request, RTM_NEWADDR, describeAddress(link));
    }
    if (request.nlmsg_type == RTM_GETROUTE && wantsIpv4) reply(request, RTM_NEWROUTE, describeDefaultRoute());
    reply(request, NLMSG_DONE, bytesOf(0));
    return data.size();
  }

 private:
  void reply(nlmsghdr header, uint16_t kind, const string &body) {
    header.nlmsg_len = NLMSG_LENGTH(body.size());
    header.nlmsg_type = kind;
    header.nlmsg_flags = kind == NLMSG_ERROR ? 0 : NLM_F_MULTI;
    header.nlmsg_pid = id;
    enqueue({bytesOf(header) + body, bytesOf(sockaddr_nl{AF_NETLINK, 0, 0, 0}), ""});
  }
};

std::shared_ptr<Socket> makeNetlinkSocket() { return std::make_shared<NetlinkSocket>(); }

/** Returns a whole ifreq. */
static string describeInterface(const Interface &link, unsigned request) {
  auto address = [](in_addr_t ip) { return bytesOf(sockaddr_in{AF_INET, 0, {ip}, {}}); };
  string answer = link.name;
  answer.resize(IFNAMSIZ);
  switch (request) {
    case SIOCGIFNAME:
    case SIOCGIFINDEX: answer += bytesOf(link.index); break;
    case SIOCGIFFLAGS: answer += bytesOf(link.flags); break;
    case SIOCGIFMTU: answer += bytesOf(link.mtu); break;
    case SIOCGIFADDR: answer += address(link.ip); break;
    case SIOCGIFNETMASK: answer += address(link.netmask()); break;
    case SIOCGIFBRDADDR: answer += address(link.ip | ~link.netmask()); break;
    case SIOCGIFHWADDR: answer += bytesOf(link.hardwareType) + link.hardwareAddress; break;
    default: fail(EOPNOTSUPP);
  }
  answer.resize(sizeof(ifreq));
  return answer;
}

/** SIOCGIFCONF. Without a buffer, it only tells the size that one needs. */
static long listInterfaces(const Thread &thread, Address argument) {
  auto list = load<ifconf>(thread, argument);
  string entries;
  for (const Interface &link : interfaces()) {
    bool fits = static_cast<int>(entries.size() + sizeof(ifreq)) <= list.ifc_len;
    if (fits || !list.ifc_buf) entries += describeInterface(link, SIOCGIFADDR);
  }
  if (list.ifc_buf) storeBytes(thread, reinterpret_cast<Address>(list.ifc_buf), entries);
  store<int>(thread, argument, entries.size());
  return 0;
}

long controlInterface(Thread &thread, unsigned request, Address argument) {
  if (request == SIOCGIFCONF) return listInterfaces(thread, argument);
  if (request < SIOCGIFNAME || request > SIOCGIFTXQLEN) return -ENOTTY;
  auto asked = load<ifreq>(thread, argument);
  for (const Interface &link : interfaces()) {
    bool isAsked = request == SIOCGIFNAME ? link.index == asked.ifr_ifindex
                                          : strncmp(link.name.c_str(), asked.ifr_name, IFNAMSIZ) == 0;
    if (!isAsked) continue;
    storeBytes(thread, argument, describeInterface(link, request));
    return 0;
  }
  return -ENODEV;
}
