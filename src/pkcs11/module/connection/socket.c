#define _GNU_SOURCE
#include "socket.h"
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#ifndef MSG_NOSIGNAL
/* macOS uses a socket option instead */
#define MSG_NOSIGNAL 0
#endif

#ifdef SOCK_CLOEXEC
#define STREAM (SOCK_STREAM | SOCK_CLOEXEC)
#else
#define STREAM SOCK_STREAM
#endif

#define NO_SOCKET ((ino_t) - 1)

int64_t now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

bool socket_wait(int socket, bool writes, int64_t deadline) {
  for (;;) {
    int64_t left = deadline - now_ms();
    if (left <= 0) return false;
    struct pollfd one = {socket, writes ? POLLOUT : POLLIN, 0};
    int found = poll(&one, 1, (int)left);
    if (found > 0) return true;
    if (found < 0 && errno != EINTR) return false;
  }
}

ino_t socket_identity(int socket) {
  struct stat about;
  return fstat(socket, &about) == 0 && S_ISSOCK(about.st_mode) ? about.st_ino : NO_SOCKET;
}

bool socket_is_ours(int socket, ino_t identity) {
  return socket >= 0 && socket_identity(socket) == identity;
}

bool socket_is_gone(int socket) {
  struct pollfd one = {socket, POLLIN, 0};
  if (poll(&one, 1, 0) <= 0) return false;
  if ((one.revents & (POLLHUP | POLLERR | POLLNVAL)) != 0) return true;
  /* TCP reports the peer's close only as the end of the stream */
  char next;
  return recv(socket, &next, 1, MSG_PEEK | MSG_DONTWAIT) == 0;
}

size_t socket_send(int socket, const void *first, size_t first_length, const void *second,
                   size_t second_length, int64_t deadline) {
  size_t sent = 0, all = first_length + second_length;
  while (sent < all) {
    struct iovec parts[2];
    struct msghdr message = {.msg_iov = parts};
    if (sent < first_length) {
      parts[message.msg_iovlen++] =
          (struct iovec){(char *)(uintptr_t)first + sent, first_length - sent};
    }
    size_t after = sent > first_length ? sent - first_length : 0;
    parts[message.msg_iovlen++] =
        (struct iovec){(char *)(uintptr_t)second + after, second_length - after};
    ssize_t now = sendmsg(socket, &message, MSG_NOSIGNAL | MSG_DONTWAIT);
    if (now >= 0) {
      sent += (size_t)now;
    } else if (errno == EAGAIN || errno == EWOULDBLOCK) {
      if (!socket_wait(socket, true, deadline)) return sent;
    } else if (errno != EINTR) {
      return sent;
    }
  }
  return sent;
}

bool socket_receive(int socket, void *into, size_t count, int64_t deadline) {
  for (size_t got = 0; got < count;) {
    if (!socket_wait(socket, false, deadline)) return false;
    ssize_t now = recv(socket, (char *)into + got, count - got, MSG_DONTWAIT);
    if (now == 0 || (now < 0 && errno != EAGAIN && errno != EINTR)) return false;
    if (now > 0) got += (size_t)now;
  }
  return true;
}

/* Keeps a new socket out of the application's way. Returns its descriptor, or -1. */
static int prepare(int socket) {
  if (socket < 0) return -1;
#ifndef SOCK_CLOEXEC
  fcntl(socket, F_SETFD, FD_CLOEXEC);
#endif
#ifdef SO_NOSIGPIPE
  int yes = 1;
  setsockopt(socket, SOL_SOCKET, SO_NOSIGPIPE, &yes, sizeof yes);
#endif
  if (socket > STDERR_FILENO) return socket;
  /* the application has closed a standard stream, and may still write to it */
  int moved = fcntl(socket, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
  close(socket);
  return moved;
}

int socket_create(int family) { return prepare(socket(family, STREAM, 0)); }

bool socket_create_pair(int ends[2]) {
  if (socketpair(AF_UNIX, STREAM, 0, ends) != 0) return false;
  for (int i = 0; i < 2; i++) ends[i] = prepare(ends[i]);
  if (ends[0] >= 0 && ends[1] >= 0) return true;
  for (int i = 0; i < 2; i++) {
    if (ends[i] >= 0) close(ends[i]);
  }
  return false;
}
