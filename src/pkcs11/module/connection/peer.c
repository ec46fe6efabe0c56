#define _GNU_SOURCE
#include "peer.h"
#include <errno.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>
#include "address.h"
#include "bridge.h"
#include "bytes.h"
#include "port.h"
#include "program.h"
#include "socket.h"
#include "tables.h"
#include "timeout.h"

/* Whether the process behind the socket can be trusted with a PIN. Anyone can listen in /tmp. */
static bool is_trusted(int socket, const struct address *address) {
  if (!address->is_owned) return true;
#ifdef __linux__
  struct ucred peer;
  socklen_t size = sizeof peer;
  if (getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0) return false;
  uid_t user = peer.uid;
#else
  uid_t user;
  gid_t group;
  if (getpeereid(socket, &user, &group) != 0) return false;
#endif
  return user == address->owner || user == 0;
}

static atomic_ulong refusal;

CK_RV peer_refusal(CK_RV otherwise) {
  CK_RV rv = refusal;
  return rv == CKR_OK ? otherwise : rv;
}

/* Reads the rest of an error reply to C_Initialize: its signature and return value. */
static bool receive_is_full(int socket, int64_t deadline) {
  static const unsigned char FULL[] = {'u', 0, 0, 0, 0, 0, 0, 0, CKR_DEVICE_MEMORY};
  unsigned char rest[sizeof FULL];
  return socket_receive(socket, rest, sizeof rest, deadline) &&
         memcmp(rest, FULL, sizeof rest) == 0;
}

/*
 * Offers our protocol version and sends C_Initialize, whose options name the program. Servers that
 * do not know the version reply with a lower one.
 */
static bool greet(int socket, bool *is_strict, int64_t deadline) {
  static const unsigned char REPLY[] = {
      0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 8, 0, 0, 0, CALL_C_Initialize, 0, 0, 0, 0};
  const char *signature = CALL_FORMATS[CALL_C_Initialize].request;
  unsigned char version = 0, reply[sizeof REPLY];
  char program[PROGRAM_MAX], run[PROGRAM_MAX];
  size_t options = describe_program(program);
  struct buffer hello;
  buffer_begin(&hello);
  put_u8(&hello, DIALECT);
  put_u32(&hello, 1);
  put_u32(&hello, (uint32_t)options);
  put_u32(&hello, 0);
  put_bytes(&hello, program, options);
  size_t body = hello.length;
  put_u32(&hello, CALL_C_Initialize);
  put_array(&hello, signature, strlen(signature));
  put_u8(&hello, 1);
  put_array(&hello, HANDSHAKE, sizeof HANDSHAKE - 1);
  put_u8(&hello, 0);
  put_u8(&hello, 1);
  put_array(&hello, run, describe_run(run));
  set_u32(hello.bytes + body - options - 4, (uint32_t)(hello.length - body));
  size_t sent = socket_send(socket, "", 0, hello.bytes, hello.length, deadline);
  bool is_heard = sent == hello.length && socket_receive(socket, &version, 1, deadline);
  buffer_end(&hello);
  *is_strict = version == STRICT_DIALECT;
  if (!is_heard || (version != DIALECT && version != STRICT_DIALECT)) return false;
  if (!socket_receive(socket, reply, sizeof reply, deadline)) return false;
  if (memcmp(reply, REPLY, sizeof reply) == 0) return true;
  if (receive_is_full(socket, deadline)) refusal = CKR_DEVICE_MEMORY;
  return false;
}

/* Returns a connected socket, or -1. Sets `is_forbidden` if this user may not open it. */
static int open_socket(const struct address *address, bool *is_forbidden) {
  struct sockaddr_un endpoint = {.sun_family = AF_UNIX};
  memcpy(endpoint.sun_path, address->path, strlen(address->path) + 1);
  int found = socket_create(AF_UNIX);
  if (found < 0) return -1;
  /* without a timeout, connect would block once a daemon stops accepting and its backlog is full */
  struct timeval timeout = {CONNECT_TIMEOUT_MS / 1000, CONNECT_TIMEOUT_MS % 1000 * 1000};
  setsockopt(found, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
  bool is_connected = connect(found, (struct sockaddr *)&endpoint, sizeof endpoint) == 0;
  *is_forbidden = !is_connected && errno == EACCES;
  if (is_connected && is_trusted(found, address)) return found;
  close(found);
  return -1;
}

/* Returns the socket if a daemon answers the greeting on it. Otherwise closes it and returns -1. */
static int keep_if_greeted(int socket, bool *is_strict) {
  /* the bridge has to start first, and then waits for the cluster itself */
  int timeout_ms = timeout_scale(IS_BRIDGED ? WORK_TIMEOUT_MS : CALL_TIMEOUT_MS);
  int64_t deadline = now_ms() + timeout_ms;
  if (socket < 0 || greet(socket, is_strict, deadline)) return socket;
  if (now_ms() >= deadline) timeout_report("the connection was not established", timeout_ms);
  close(socket);
  return -1;
}

/* Why an address could not be opened. */
struct obstacle {
  /* a port has refused the secret */
  bool is_refused;
  /* a socket's permissions keep this user out */
  bool is_forbidden;
};

/* Connects to a daemon's socket or port. Returns the socket, or -1. */
static int open_address(const struct address *address, struct obstacle *obstacle) {
  *obstacle = (struct obstacle){0};
  if (address->host_port[0] != '\0') return port_connect(address, &obstacle->is_refused);
  return address->path[0] == '\0' ? -1 : open_socket(address, &obstacle->is_forbidden);
}

/* Connects to a daemon and greets it. Returns the socket, or -1. */
static int open_daemon(const struct address *address, bool *is_strict, struct obstacle *obstacle) {
  int found = open_address(address, obstacle);
  if (obstacle->is_refused) refusal = CKR_DEVICE_ERROR;
  return keep_if_greeted(found, is_strict);
}

/* Each call tries to connect again, so this is printed only once. */
static void explain_forbidden(const char *path) {
  static atomic_flag is_explained = ATOMIC_FLAG_INIT;
  if (atomic_flag_test_and_set(&is_explained)) return;
  /* a pipe without a reader would end the program with SIGPIPE */
  struct pollfd output = {.fd = STDERR_FILENO, .events = POLLOUT};
  if (poll(&output, 1, 0) != 1 || output.revents != POLLOUT) return;
  fprintf(stderr,
          "Keyspan's PKCS #11 module cannot use %s: user %lu has no permission. Restart Keyspan "
          "with --pkcs11-group and a group of that user. That moves the socket, so then take its "
          "path from `keyspan env` again.\n",
          path, (unsigned long)geteuid());
}

static bool ask_for_3_2(void) {
  static const unsigned char QUESTION = HAS_3_2;
  struct address address;
  struct obstacle obstacle;
  int found = -1;
  for (unsigned turn = 0; found < 0 && find_address(turn, &address); turn++) {
    found = open_address(&address, &obstacle);
  }
  wipe(&address, sizeof address);
  if (found < 0) return true;
  unsigned char answer = 1;
  int64_t deadline = now_ms() + CONNECT_TIMEOUT_MS;
  if (socket_send(found, "", 0, &QUESTION, 1, deadline) == 1) {
    socket_receive(found, &answer, 1, deadline);
  }
  close(found);
  return answer == 1;
}

static _Atomic enum { NOT_ASKED, YES, NO } has_3_2;

bool peer_has_3_2(void) {
  if (has_3_2 == NOT_ASKED) has_3_2 = ask_for_3_2() ? YES : NO;
  return has_3_2 != NO;
}

int peer_connect_hsm(const char *path, const char *ticket, size_t length) {
  struct address address = {.is_owned = false};
  if (strlen(path) >= sizeof address.path) return -1;
  memcpy(address.path, path, strlen(path));
  bool is_forbidden;
  int found = open_socket(&address, &is_forbidden);
  int64_t deadline = now_ms() + CONNECT_TIMEOUT_MS;
  if (found < 0 || socket_send(found, "", 0, ticket, length, deadline) == length) return found;
  close(found);
  return -1;
}

/*
 * The last address that worked. A child process may lack the environment variables that named it,
 * as nginx's workers do.
 */
static struct address last;

void peer_forget(void) {
  wipe(&last, sizeof last);
  has_3_2 = NOT_ASKED;
}

bool peer_is_remote(void) { return last.host_port[0] != '\0'; }

int peer_connect(bool *is_strict) {
  refusal = CKR_OK;
  if (IS_BRIDGED) return keep_if_greeted(bridge_start(), is_strict);
  struct obstacle obstacle;
  int found = open_daemon(&last, is_strict, &obstacle);
  /* a daemon on this machine is no substitute for one that was named by its port */
  if (peer_is_remote()) return found;
  struct address address;
  char forbidden[sizeof address.path] = "";
  if (obstacle.is_forbidden) memcpy(forbidden, last.path, sizeof forbidden);
  for (unsigned turn = 0; found < 0 && refusal == CKR_OK && find_address(turn, &address); turn++) {
    found = open_daemon(&address, is_strict, &obstacle);
    if (found >= 0) last = address;
    if (obstacle.is_forbidden) memcpy(forbidden, address.path, sizeof forbidden);
  }
  if (found < 0 && forbidden[0] != '\0') explain_forbidden(forbidden);
  return found;
}
