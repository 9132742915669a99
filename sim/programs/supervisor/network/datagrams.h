// UDP sockets, and the queue of datagrams that they share with netlink.
#pragma once

#include "socket.h"

class DatagramSocket : public Socket {
 public:
  explicit DatagramSocket(int family) : Socket(family, SOCK_DGRAM) {}
  long read(Thread &thread, const Descriptor &descriptor, Transfer &transfer) override;
  long shutDown(int how) override;
  size_t readableBytes() const override { return queue.empty() ? 0 : queue.front().data.size(); }

 protected:
  struct Datagram {
    string data;
    string source;
    string control;
  };
  /** Drops it if the queue is full. */
  void enqueue(const Datagram &datagram);

 private:
  std::deque<Datagram> queue;
  size_t queuedBytes = 0;
  bool hasInputEnded = false;
};

class UdpSocket : public DatagramSocket {
 public:
  using DatagramSocket::DatagramSocket;
  long bind(const string &address) override;
  long connect(Thread &thread, int fd, const string &address) override;
  long write(const Descriptor &descriptor, const string &data, const Transfer &transfer) override;
  string ownAddress() const override;
  void onClosed() override;
  bool hears(Endpoint source) const override { return peer.port == 0 ? Socket::hears(source) : peer == source; }
  bool hearsGroup(in_addr_t group, Endpoint source) const override;
  void onEvent(const Value &event) override;
  void setOption(int level, int name, const string &value) override;

 private:
  void ensureBound();
  string packetInfo(Endpoint source, in_addr_t group) const;
  void changeMembership(in_addr_t group, bool joins);

  /** The multicast groups that it has joined. */
  std::set<in_addr_t> groups;
};
