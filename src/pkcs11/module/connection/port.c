#define _GNU_SOURCE
#include "port.h"
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include "bytes.h"
#include "socket.h"
#include "tables.h"
#include "timeout.h"

#ifndef TCP_KEEPIDLE
/* its name on macOS */
#define TCP_KEEPIDLE TCP_KEEPALIVE
#endif
#define PROBE_INTERVAL_S 5
#define PROBES 4

static char last_reason[PORT_LINE_MAX];

/* Each call tries to connect again, so a reason is printed only if it is new. Returns -1. */
static int explain(const struct address *address, const char *reason) {
  if (strcmp(reason, last_reason) == 0) return -1;
  snprintf(last_reason, sizeof last_reason, "%s", reason);
  fprintf(stderr, "Keyspan's PKCS #11 module cannot use %s: %s.\n", address->host_port, reason);
  return -1;
}

/* Splits HOST:PORT or [IPV6]:PORT in place. Returns the host, or NULL if the text is neither. */
static char *split(char *text, char **port) {
  char *colon = strrchr(text, ':');
  if (colon == NULL || colon == text) return NULL;
  *colon = '\0';
  *port = colon + 1;
  size_t digits = strspn(*port, "0123456789");
  if (digits > 5 || (*port)[digits] != '\0' || atoi(*port) < 1 || atoi(*port) > 65535) return NULL;
  if (text[0] != '[' || colon[-1] != ']') return strpbrk(text, ":/[] ") == NULL ? text : NULL;
  colon[-1] = '\0';
  return text + 1;
}

static void set_option(int socket, int level, int name, int value) {
  setsockopt(socket, level, name, &value, sizeof value);
}

/* Returns a connected socket, or -1 with errno. */
static int connect_to(const struct addrinfo *target, int64_t deadline) {
  int found = socket_create(target->ai_family);
  if (found < 0) return -1;
  fcntl(found, F_SETFL, O_NONBLOCK);
  set_option(found, IPPROTO_TCP, TCP_NODELAY, 1);
  /* so that an idle application learns of a daemon that vanished before it sends the next call */
  set_option(found, SOL_SOCKET, SO_KEEPALIVE, 1);
  set_option(found, IPPROTO_TCP, TCP_KEEPIDLE, PORT_PROBE_AFTER_S);
  set_option(found, IPPROTO_TCP, TCP_KEEPINTVL, PROBE_INTERVAL_S);
  set_option(found, IPPROTO_TCP, TCP_KEEPCNT, PROBES);
  int error = connect(found, target->ai_addr, target->ai_addrlen) == 0 ? 0 : errno;
  if (error == EINPROGRESS || error == EINTR) {
    socklen_t size = sizeof error;
    if (!socket_wait(found, true, deadline)) error = ETIMEDOUT;
    else getsockopt(found, SOL_SOCKET, SO_ERROR, &error, &size);
  }
  if (error == 0) return found;
  close(found);
  errno = error;
  return -1;
}

/* Looks the name up each time, because a restarted container may have another address. */
static int connect_by_name(const struct address *address, const char *host, const char *port) {
  struct addrinfo *all, hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
  int error = getaddrinfo(host, port, &hints, &all);
  if (error != 0) return explain(address, gai_strerror(error));
  int found = -1, count = 0;
  for (const struct addrinfo *one = all; one != NULL; one = one->ai_next) count++;
  /* an address that drops packets must leave time for the others */
  for (const struct addrinfo *one = all; one != NULL && found < 0; one = one->ai_next) {
    found = connect_to(one, now_ms() + timeout_scale(PORT_CONNECT_MS) / count);
    error = errno;
  }
  freeaddrinfo(all);
  return found >= 0 ? found : explain(address, strerror(error));
}

/* Reads a line, without its end and with only printable characters. Returns false if none came. */
static bool receive_line(int socket, char line[PORT_LINE_MAX], int64_t deadline) {
  size_t length = 0;
  char next = '\0';
  while (length < PORT_LINE_MAX - 1 && socket_receive(socket, &next, 1, deadline) && next != '\n') {
    line[length++] = next >= ' ' && next <= '~' ? next : '?';
  }
  line[length] = '\0';
  return length > 0 || next == '\n';
}

/* Exchanges the lines of src/protocol/p11/port-greeting.ts. Returns false if there is no answer. */
static bool introduce(int socket, const struct address *address, char answer[PORT_LINE_MAX]) {
  char line[PORT_LINE_MAX];
  size_t length =
      (size_t)snprintf(line, sizeof line, PORT_GREETING PACKAGE_VERSION " %s\n", address->secret);
  int timeout_ms = timeout_scale(CALL_TIMEOUT_MS);
  int64_t deadline = now_ms() + timeout_ms;
  bool is_sent = socket_send(socket, "", 0, line, length, deadline) == length;
  wipe(line, sizeof line);
  if (is_sent && receive_line(socket, answer, deadline)) return true;
  if (now_ms() >= deadline) timeout_report("the connection was not established", timeout_ms);
  return false;
}

int port_connect(const struct address *address, bool *is_refused) {
  char text[sizeof address->host_port], answer[PORT_LINE_MAX], *port;
  memcpy(text, address->host_port, sizeof text);
  const char *host = split(text, &port);
  *is_refused = host == NULL || strchr(address->secret, '\n') != NULL;
  if (host == NULL) {
    return explain(address, "KEYSPAN_PKCS11_ADDRESS must be HOST:PORT or [IPV6]:PORT");
  }
  if (*is_refused) return explain(address, "KEYSPAN_PKCS11_SECRET contains a line break");
  int found = connect_by_name(address, host, port);
  if (found < 0) return -1;
  bool is_answered = introduce(found, address, answer);
  if (is_answered && strcmp(answer, PORT_ACCEPTED) == 0) {
    last_reason[0] = '\0';
    return found;
  }
  close(found);
  /* Docker's proxy accepts connections while nothing listens behind it */
  if (!is_answered) return explain(address, "the server did not answer");
  *is_refused = true;
  bool is_own = strncmp(answer, PORT_REFUSED, sizeof PORT_REFUSED - 1) == 0;
  return explain(address, is_own ? answer + sizeof PORT_REFUSED - 1
                                 : "another server answered. Use the port of --pkcs11-port");
}
