// A server with a fixed number of threads and a bounded queue. A request costs an exponentially distributed time,
// of which a part is CPU. It is served even if its client has left. /healthz on port 8080 waits in the same queue,
// and on port 8081 it doesn't. An answer holds the mean CPU time of the requests so far.
//
//     service WAIT_MS CPU_MS THREADS QUEUE STARTUP_SECONDS

#include <math.h>
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static double wait_ms, cpu_ms;
static int line[2];
static _Atomic int held, served;

static double now_ms(clockid_t clock) {
  struct timespec time;
  clock_gettime(clock, &time);
  return time.tv_sec * 1e3 + time.tv_nsec / 1e6;
}

static void serve(int client, unsigned *seed) {
  char request[1024] = {0};
  if (read(client, request, sizeof request - 1) < 0 || !strstr(request, "/healthz")) {
    double size = -log((rand_r(seed) + 1.0) / (RAND_MAX + 1.0));
    double until = now_ms(CLOCK_THREAD_CPUTIME_ID) + cpu_ms * size;
    while (now_ms(CLOCK_THREAD_CPUTIME_ID) < until) continue;
    usleep(wait_ms * size * 1000);
    served++;
  }
  dprintf(client, "HTTP/1.0 200 OK\r\n\r\n%f", now_ms(CLOCK_PROCESS_CPUTIME_ID) / (served + 1e-9));
  close(client);
}

static void *work(void *unused) {
  unsigned seed = now_ms(CLOCK_MONOTONIC) * 1000 + (long)&seed;
  for (int client; read(line[0], &client, sizeof client) > 0; held--) serve(client, &seed);
  return unused;
}

static int listen_on(int port) {
  int server = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};
  setsockopt(server, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
  if (bind(server, (struct sockaddr *)&address, sizeof address) != 0 || listen(server, 1024) != 0) exit(1);
  return server;
}

static void *answer_at_once(void *unused) {
  unsigned seed = 0;
  for (int server = listen_on(8081);;) serve(accept(server, NULL, NULL), &seed);
  return unused;
}

int main(int count, char **arguments) {
  if (count != 6 || pipe(line) != 0) return 2;
  wait_ms = atof(arguments[1]);
  cpu_ms = atof(arguments[2]);
  int threads = atoi(arguments[3]), places = threads + atoi(arguments[4]);
  signal(SIGPIPE, SIG_IGN);
  signal(SIGTERM, _exit);
  sleep(atoi(arguments[5]));
  pthread_t thread;
  pthread_create(&thread, NULL, answer_at_once, NULL);
  for (int i = 0; i < threads; i++) pthread_create(&thread, NULL, work, NULL);
  for (int server = listen_on(8080);;) {
    int client = accept(server, NULL, NULL);
    if (client < 0) continue;
    if (held >= places) {
      close(client);
      continue;
    }
    held++;
    if (write(line[1], &client, sizeof client) < 0) return 1;
  }
}
