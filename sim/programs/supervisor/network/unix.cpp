// See unix.h.
#include "unix.h"

#include <sys/un.h>

#include "../calls/file-names.h"
#include "../files/inodes.h"
#include "../files/volumes.h"
#include "tcp.h"

/** For each tunnelled connection, the supervisor makes a real one, which is replaced when the program accepts it. */
struct Tunnel {
  ino_t listenerInode = 0;
  long fileHandle = 0;
  std::deque<std::shared_ptr<TcpSocket>> waiting{};
};
/** By the id of the kernel's listener. */
static std::map<long, Tunnel> tunnels;

/** A port of the pod's loopback, beyond those of IPv4 and IPv6. Each container derives the same one from the file. */
static Endpoint tunnelEndpoint(const VolumeFile &file) {
  // Inodes of different volumes have equal numbers, hence the name.
  string identity = to_string(file.simulatedInode) + "/" + (file.names.empty() ? "" : file.names[0].text);
  return {htonl(INADDR_LOOPBACK), static_cast<int>(2 * portCount + std::hash<string>()(identity) % (1 << 30))};
}

/** Connects to the program's real listener, so that it becomes readable and the program calls accept. */
static bool knock(const VolumeFile &file) {
  sockaddr_un name{AF_UNIX, {}};
  copyPath(file).copy(name.sun_path, sizeof name.sun_path - 1);
  Fd caller(socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  return connect(caller, reinterpret_cast<sockaddr *>(&name), sizeof name) == 0;
}

static bool closeIfDeleted(const std::pair<const long, Tunnel> &entry) {
  const auto &[id, tunnel] = entry;
  if (volumeFileByHandle(tunnel.fileHandle)) return false;
  kernel::notify({"closeSocket", id, false});
  for (const auto &connection : tunnel.waiting) connection->abort(ECONNRESET);
  return true;
}

bool acceptInTunnel(const Value &event) {
  auto found = tunnels.find(event[1].integer());
  const VolumeFile *file = found == tunnels.end() ? nullptr : volumeFileByHandle(found->second.fileHandle);
  if (!file || !knock(*file)) return false;
  found->second.waiting.push_back(std::make_shared<TcpSocket>(AF_UNIX, event));
  return true;
}

static void openTunnel(const Descriptor &listener, const VolumeFile &file) {
  std::erase_if(tunnels, closeIfDeleted);
  long id = newSocketId();
  Endpoint endpoint = tunnelEndpoint(file);
  try {
    kernel::call({"listen", id, endpoint.ipText(), endpoint.port});
    tunnels[id] = {listener.status.st_ino, file.handle};
  } catch (CallError) {
    kernel::warn("can't share the socket " + simulatedPath(file) + " with other containers; give it another name");
  }
}

/** Empty for an abstract name. */
static string socketPath(const string &address) {
  return address.size() > sizeof(sa_family_t) ? &address[sizeof(sa_family_t)] : "";
}

/** The real kernel would choose the name at random. */
static long bindToAnyName(int socket) {
  static unsigned last;
  string name = bytesOf<sa_family_t>(AF_UNIX) + '\0' + formatted("%05x", ++last);
  return orFail(bind(socket, reinterpret_cast<const sockaddr *>(name.data()), name.size()));
}

long bindUnixSocket(Thread &thread, int fd, const string &address) {
  auto descriptor = descriptorOf(thread, fd);
  if (address == bytesOf<sa_family_t>(AF_UNIX)) return bindToAnyName(descriptor->copy);
  if (socketPath(address).empty()) return passThrough;
  Location place = locateName(thread, AT_FDCWD, socketPath(address), AT_SYMLINK_NOFOLLOW);
  if (place.exists()) return -EADDRINUSE;
  checkCreation(thread, place);
  if (long error = runOwnCall(thread)) return error;
  finishCreation(thread, place);
  if (const VolumeFile *file = volumeFileOf(place.status)) openTunnel(*descriptor, *file);
  return 0;
}

static bool isOwnTunnel(const VolumeFile &file) {
  return std::ranges::any_of(tunnels, [&](const auto &entry) { return entry.second.fileHandle == file.handle; });
}

struct stat checkUnixDestination(const Thread &thread, const string &address) {
  if (fromBytes<sa_family_t>(address) != AF_UNIX || socketPath(address).empty()) return {};
  Location place = locateName(thread, AT_FDCWD, socketPath(address), 0).required();
  if (!mayAccess(thread.credentials, place.status, W_OK) || place.leadsOutside()) fail(EACCES);
  return place.status;
}

long connectUnixSocket(Thread &thread, int fd, const string &address) {
  auto descriptor = descriptorOf(thread, fd);
  const VolumeFile *file = volumeFileOf(checkUnixDestination(thread, address));
  int flags = descriptor->flags();
  fcntl(descriptor->copy, F_SETFL, flags | O_NONBLOCK);
  long result = runOwnCall(thread);
  fcntl(descriptor->copy, F_SETFL, flags);
  // Nobody listens on this container's copy of the socket, but another container may on its own.
  if (result == -ECONNREFUSED && file && !isOwnTunnel(*file) && descriptor->isStream()) {
    auto connection = std::make_shared<TcpSocket>(AF_UNIX);
    connection->takeOver(*descriptor);
    connection->startConnecting(*descriptor, tunnelEndpoint(*file));
    return connection->connect(thread, fd, address);
  }
  if (result != -EAGAIN || (flags & O_NONBLOCK)) return result;
  scheduleRetry(thread);
  return parkRestartably(thread);
}

long acceptUnixSocket(Thread &thread, const DescriptorRef &listener) {
  if (!listener->socketOption<int>(SO_ACCEPTCONN)) return passThrough;
  if (!listener->readiness(POLLIN)) return parkUntilReady(thread, listener, POLLIN);
  auto tunnel =
      std::ranges::find(tunnels, listener->status.st_ino, [](const auto &entry) { return entry.second.listenerInode; });
  if (tunnel == tunnels.end() || tunnel->second.waiting.empty()) return passThrough;
  long fd = runOwnCall(thread);
  // Only a connection that the supervisor itself has made stands for a tunnelled one.
  if (fd < 0 || descriptorOf(thread, fd)->socketOption<ucred>(SO_PEERCRED).pid != getpid()) return fd;
  auto connection = tunnel->second.waiting.front();
  tunnel->second.waiting.pop_front();
  connection->installAt(thread, fd);
  connection->catchUp();
  return fd;
}

long getPeerCredentials(Thread &thread, Address to, Address sizeAt) {
  long result = runOwnCall(thread);
  if (result < 0 || load<socklen_t>(thread, sizeAt) < sizeof(ucred)) return result;
  pid_t peerId = load<ucred>(thread, to).pid;
  const Thread *peer = findThread(peerId);
  const Credentials &who = (peer ? *peer : thread).credentials;
  store(thread, to, ucred{peerId, who.user.effective, who.group.effective});
  return 0;
}
