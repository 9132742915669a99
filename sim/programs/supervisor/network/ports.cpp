// See ports.h.
#include "ports.h"

/** Throws if another container of the pod has the port. */
void Ports::take(Endpoint endpoint) {
  long id = newSocketId();
  kernel::call({bindCall, id, endpoint.ipText(), endpoint.kernelPort()});
  Port &port = byKernelPort[endpoint.kernelPort()];
  port.kernelId = id;
  port.ip = endpoint.ip;
}

/** Makes a port that is held cover this address too. */
void Ports::widen(Endpoint endpoint) {
  const Port &port = byKernelPort.at(endpoint.kernelPort());
  if (port.ip == endpoint.ip || port.ip == INADDR_ANY) return;
  kernel::notify({"closeSocket", port.kernelId, false});
  try {
    take({INADDR_ANY, endpoint.port});
  } catch (CallError) {
    take({port.ip, endpoint.port});
    throw;
  }
}

/** It gets all of the endpoints, or none. */
void Ports::join(Socket &socket, const vector<Endpoint> &endpoints) {
  try {
    for (Endpoint endpoint : endpoints) {
      if (kernelIdOf(endpoint)) widen(endpoint);
      else take(endpoint);
      byKernelPort[endpoint.kernelPort()].sockets.push_back(&socket);
    }
  } catch (CallError) {
    leave(socket);
    throw;
  }
}

void Ports::leave(const Socket &socket) {
  for (auto &[number, port] : byKernelPort) {
    std::erase(port.sockets, &socket);
    if (port.sockets.empty()) kernel::notify({"closeSocket", port.kernelId, false});
  }
  std::erase_if(byKernelPort, [](const auto &entry) { return entry.second.sockets.empty(); });
}

vector<Socket *> Ports::socketsOf(long kernelId) const {
  for (const auto &[number, port] : byKernelPort) {
    if (port.kernelId == kernelId) return port.sockets;
  }
  return {};
}

long Ports::kernelIdOf(Endpoint endpoint) const {
  auto found = byKernelPort.find(endpoint.kernelPort());
  return found == byKernelPort.end() ? 0 : found->second.kernelId;
}
