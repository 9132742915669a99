// See control.h.
#include "control.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>

#include "../network/interfaces.h"
#include "../network/socket.h"
#include "locks.h"

long closeRange(Thread &thread, unsigned first, unsigned last) {
  forgetDescriptors(*thread.process, first, last);
  return passThrough;
}

long controlDescriptor(Thread &thread, int fd, int command, long argument) {
  // With O_ASYNC or a lease, the real kernel would send signals of which the supervisor knows nothing.
  constexpr int hiddenFlags = O_DIRECT | O_ASYNC;
  switch (command) {
    case F_SETFL: return (argument & hiddenFlags) ? runOwnCall(thread, 2, argument & ~hiddenFlags) : passThrough;
    case F_SETLEASE: return -EINVAL;
    case F_SETLK:
    case F_OFD_SETLK: return lockFile(thread, fd, command, false);
    case F_SETLKW: return lockFile(thread, fd, F_SETLK, true);
    case F_OFD_SETLKW: return lockFile(thread, fd, F_OFD_SETLK, true);
    default: return passThrough;
  }
}

/** No real ioctl reaches a device. Beyond the few requests here, a descriptor is "not a terminal". */
long controlDevice(Thread &thread, int fd, unsigned request, Address argument) {
  if (request == FIONBIO || request == FIOCLEX || request == FIONCLEX) return passThrough;
  auto descriptor = descriptorOf(thread, fd);
  if (request == FIOASYNC) return 0;
  if (request == FIONREAD || request == SIOCOUTQ) {
    const auto *socket = descriptor->as<Socket>();
    if (!socket) return passThrough;
    store<int>(thread, argument, request == FIONREAD ? socket->readableBytes() : 0);
    return 0;
  }
  return S_ISSOCK(descriptor->status.st_mode) ? controlInterface(thread, request, argument) : -ENOTTY;
}
