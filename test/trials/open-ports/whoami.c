// Tells each client its address, by TCP and UDP, on the ports in its arguments.

#include <arpa/inet.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int main(int count, char **arguments) {
  struct pollfd sockets[16];
  int open = 0;
  signal(SIGTERM, _exit);
  signal(SIGPIPE, SIG_IGN);
  for (int at = 1; at < count && open < 16; at++) {
    struct sockaddr_in own = {.sin_family = AF_INET, .sin_port = htons(atoi(arguments[at]))};
    for (int is_udp = 0; is_udp < 2; is_udp++) {
      int fd = socket(AF_INET, is_udp ? SOCK_DGRAM : SOCK_STREAM, 0);
      if (!is_udp) setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
      if (bind(fd, (struct sockaddr *)&own, sizeof own) != 0 || (!is_udp && listen(fd, 64) != 0)) return 1;
      sockets[open++] = (struct pollfd){.fd = fd, .events = POLLIN};
    }
  }
  while (poll(sockets, open, -1) > 0) {
    for (int at = 0; at < open; at++) {
      if (sockets[at].revents == 0) continue;
      struct sockaddr_in client;
      struct sockaddr *address = (struct sockaddr *)&client;
      socklen_t size = sizeof client;
      char ignored;
      int is_udp = at % 2;
      int fd = is_udp ? sockets[at].fd : accept(sockets[at].fd, address, &size);
      if (fd < 0 || (is_udp && recvfrom(fd, &ignored, 1, 0, address, &size) < 0)) continue;
      const char *text = inet_ntoa(client.sin_addr);
      sendto(fd, text, strlen(text), 0, is_udp ? address : NULL, is_udp ? size : 0);
      if (!is_udp) close(fd);
    }
  }
  return 1;
}
