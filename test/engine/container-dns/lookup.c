// Resolves a name with the C library that this program is linked against.
//
//   lookup NAME       prints the first address, or the error
//   lookup NAME MS    starts such a lookup every MS milliseconds, without waiting for the earlier ones
#include <arpa/inet.h>
#include <netdb.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static int look_up(const char *name) {
  struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found;
  int error = getaddrinfo(name, NULL, &hints, &found);
  if (error != 0) printf("error: %s\n", gai_strerror(error));
  else puts(inet_ntoa(((struct sockaddr_in *)found->ai_addr)->sin_addr));
  return 0;
}

int main(int argc, char **argv) {
  if (argc < 3) return look_up(argv[1]);
  signal(SIGCHLD, SIG_IGN);
  for (;; usleep(atoi(argv[2]) * 1000)) {
    if (fork() == 0) return look_up(argv[1]);
  }
}
