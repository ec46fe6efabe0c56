#define _GNU_SOURCE
#include "socket.h"
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>

#ifndef MSG_NOSIGNAL
/* macOS uses a socket option instead */
#define MSG_NOSIGNAL 0
#endif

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
  return fstat(socket, &about) == 0 ? about.st_ino : 0;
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

int socket_create(int family) {
#ifdef SOCK_CLOEXEC
  int found = socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0);
#else
  int found = socket(family, SOCK_STREAM, 0);
  if (found >= 0) fcntl(found, F_SETFD, FD_CLOEXEC);
#endif
  if (found < 0) return -1;
#ifdef SO_NOSIGPIPE
  int yes = 1;
  setsockopt(found, SOL_SOCKET, SO_NOSIGPIPE, &yes, sizeof yes);
#endif
  return found;
}
