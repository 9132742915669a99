// A careless program. Run it only on a machine whose resources are capped.
//   careless serve   answers the front page on port 8080, and accepts WebSockets at /socket, and lets every other
//                    request wait for ever
//   careless forks   starts children that stay, for 20 s
//   careless leak    takes 50 MiB of memory a second, up to 2 GiB

#include <netinet/in.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

static int serve(void) {
  static const char page[] = "HTTP/1.0 200 OK\r\nContent-Length: 3\r\n\r\nok\n";
  static const char upgrade[] = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n";
  struct rlimit files;
  getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  setrlimit(RLIMIT_NOFILE, &files);
  signal(SIGPIPE, SIG_IGN);
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(8080)};
  int listener = socket(AF_INET, SOCK_STREAM, 0);
  if (bind(listener, (struct sockaddr *)&address, sizeof address) != 0 || listen(listener, 4096) != 0) return 1;
  for (;;) {
    char request[1024] = "";
    int visitor = accept(listener, NULL, NULL);
    ssize_t length = read(visitor, request, sizeof request - 1);
    if (strncmp(request, "GET /socket ", 12) == 0) (void)!write(visitor, upgrade, sizeof upgrade - 1);
    if (length > 0 && strncmp(request, "GET / ", 6) != 0) continue;
    if (length > 0) (void)!write(visitor, page, sizeof page - 1);
    close(visitor);
  }
}

static int forks(void) {
  for (time_t end = time(NULL) + 20; time(NULL) < end; usleep(2000)) {
    if (fork() != 0) continue;
    sleep((unsigned)(end + 1 - time(NULL)));
    _exit(0);
  }
  return 0;
}

static int leak(void) {
  for (int step = 0; step < 400; step++, usleep(100000)) {
    char *volatile block = malloc(5 << 20);
    if (block != NULL) memset(block, 1, 5 << 20);
  }
  return 0;
}

int main(int count, char **words) {
  if (count == 2 && strcmp(words[1], "serve") == 0) return serve();
  if (count == 2 && strcmp(words[1], "forks") == 0) return forks();
  if (count == 2 && strcmp(words[1], "leak") == 0) return leak();
  return 2;
}
