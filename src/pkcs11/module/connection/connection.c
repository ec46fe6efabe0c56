/* with -std=c2x, musl hides clock_gettime otherwise */
#define _GNU_SOURCE
#include "connection.h"
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>
#include "peer.h"
#include "socket.h"
#include "tables.h"
#include "timeout.h"

#define HEAD_BYTES 12
#define READ_BYTES 32768
/*
 * How long to busy-wait for a reply. Waking a sleeping process takes longer than a short operation.
 */
#define SPIN_NS 150000
/*
 * After a busy-wait times out, this many replies are awaited without one. The number doubles each
 * time.
 */
#define REST_MIN 8
#define REST_MAX 4096

struct connection {
  int socket;
  ino_t identity;
  unsigned long number;
  uint32_t code;
  int timeout_ms;
  /* the number of calls using the connection; the last one frees it if it is broken */
  unsigned users;
  bool is_broken, is_reading, is_strict, is_remote;
  /* ensures that only one message is written at a time */
  pthread_mutex_t writing;
  struct exchange *first, **last;
  /* the exchange whose reply is being received, and how many bytes of it are missing */
  struct exchange *receiver;
  size_t missing;
  size_t held;
  unsigned char in[READ_BYTES];
  struct connection *next_inherited;
  /* how many more replies to await without a busy-wait, and the count to use next time */
  unsigned rest, next_rest;
};

pthread_mutex_t module_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_mutex_t connecting = PTHREAD_MUTEX_INITIALIZER;
static struct connection *current;
static unsigned long connection_count;
/* the parent process's connections, which a child never uses and frees once that is safe */
static struct connection *inherited;

static bool is_ours(const struct connection *connection) {
  return socket_is_ours(connection->socket, connection->identity);
}

/* Functions whose names end in `_locked` are called with the lock held. */

static void break_locked(struct connection *connection) {
  for (struct exchange *one = connection->first; one != NULL; one = one->next) {
    if (one->state == WAITING) one->state = BROKEN;
    pthread_cond_signal(&one->woken);
  }
  if (connection->is_broken) return;
  connection->is_broken = true;
  if (current == connection) current = NULL;
  if (is_ours(connection)) shutdown(connection->socket, SHUT_RDWR);
}

static void free_connection(struct connection *connection) {
  if (is_ours(connection)) close(connection->socket);
  pthread_mutex_destroy(&connection->writing);
  wipe(connection->in, sizeof connection->in);
  free(connection);
}

static struct connection *take_locked(void) {
  if (current != NULL) current->users++;
  return current;
}

struct connection *connection_open(int socket, int timeout_ms) {
  struct connection *connection = socket < 0 ? NULL : calloc(1, sizeof *connection);
  if (connection == NULL) {
    if (socket >= 0) close(socket);
    return NULL;
  }
  connection->socket = socket;
  connection->identity = socket_identity(socket);
  pthread_mutex_init(&connection->writing, NULL);
  connection->last = &connection->first;
  connection->code = 1;
  connection->timeout_ms = timeout_ms;
  connection->next_rest = REST_MIN;
  return connection;
}

bool connection_enter(struct connection *connection) {
  bool is_free = !connection->is_broken && connection->users == 0;
  if (is_free) connection->users++;
  return is_free;
}

bool connection_is_broken(const struct connection *connection) { return connection->is_broken; }

void connection_drop(struct connection *connection) {
  break_locked(connection);
  if (connection->users == 0) free_connection(connection);
}

/* Connects to the daemon, while other threads wait for the same connection. */
static struct connection *connect_to_daemon(void) {
  while (inherited != NULL) {
    struct connection *next = inherited->next_inherited;
    free(inherited);
    inherited = next;
  }
  bool is_strict = false;
  int socket = peer_connect(&is_strict);
  struct connection *connection = connection_open(socket, timeout_scale(CALL_TIMEOUT_MS));
  if (connection == NULL) return NULL;
  connection->is_strict = is_strict;
  connection->is_remote = peer_is_remote();
  pthread_mutex_lock(&module_lock);
  connection->users = 1;
  connection->number = ++connection_count;
  current = connection;
  pthread_mutex_unlock(&module_lock);
  return connection;
}

struct connection *connection_take(void) {
  pthread_mutex_lock(&module_lock);
  struct connection *connection = take_locked();
  pthread_mutex_unlock(&module_lock);
  if (connection != NULL) return connection;
  pthread_mutex_lock(&connecting);
  pthread_mutex_lock(&module_lock);
  connection = take_locked();
  pthread_mutex_unlock(&module_lock);
  if (connection == NULL) connection = connect_to_daemon();
  pthread_mutex_unlock(&connecting);
  return connection;
}

void connection_release(struct connection *connection) {
  pthread_mutex_lock(&module_lock);
  bool is_over = --connection->users == 0 && connection->is_broken;
  pthread_mutex_unlock(&module_lock);
  if (is_over) free_connection(connection);
}

unsigned long connection_number(const struct connection *connection) { return connection->number; }

bool connection_is_strict(void) { return current != NULL && current->is_strict; }

unsigned long connection_current(void) {
  if (current != NULL && !current->is_reading &&
      (!is_ours(current) || socket_is_gone(current->socket))) {
    connection_drop(current);
  }
  return current == NULL ? 0 : current->number;
}

/* Replies repeat the code, which is never 0. */
static uint32_t next_code(struct connection *connection) {
  if (++connection->code == 0) connection->code = 1;
  return connection->code;
}

uint32_t connection_next_code(void) { return next_code(current); }

uint32_t connection_code(struct connection *connection) {
  pthread_mutex_lock(&module_lock);
  uint32_t code = next_code(connection);
  pthread_mutex_unlock(&module_lock);
  return code;
}

void connection_break(struct connection *connection) {
  pthread_mutex_lock(&module_lock);
  break_locked(connection);
  pthread_mutex_unlock(&module_lock);
}

void connection_send_last(const struct buffer *message) {
  if (current->users > 0 || !is_ours(current)) return;
  socket_send(current->socket, NULL, 0, message->bytes, message->length, 0);
}

void connection_end(void) {
  if (current != NULL) connection_drop(current);
}

void connection_forget(void) {
  pthread_mutex_lock(&connecting);
  peer_forget();
  pthread_mutex_unlock(&connecting);
}

void connection_leave(struct connection *connection) {
  if (is_ours(connection)) close(connection->socket);
  /* freed later, because not every function is safe to call right after fork */
  connection->next_inherited = inherited;
  inherited = connection;
}

void connection_forked(void) {
  static const pthread_mutex_t FREE = PTHREAD_MUTEX_INITIALIZER;
  /* the mutex may be held by a thread that does not exist in the child */
  connecting = FREE;
  if (current != NULL) connection_leave(current);
  current = NULL;
}

/* Reads the error reply to the Init that preceded a call. The call's own reply follows. */
static void take_init_reply(struct exchange *exchange) {
  struct reader reply = {exchange->reply.bytes, exchange->reply.bytes + exchange->reply.length,
                         false};
  size_t count;
  get_u32(&reply);
  get_array(&reply, &count);
  exchange->init_rv = get_ulong(&reply);
  if (reply.is_bad || exchange->init_rv == CKR_OK) exchange->init_rv = CKR_DEVICE_ERROR;
  exchange->init_code = 0;
  exchange->reply.length = 0;
}

static struct exchange *find_receiver(struct connection *connection, uint32_t code) {
  struct exchange *one = connection->first;
  while (one != NULL && (one->state != WAITING || (one->code != code && one->init_code != code))) {
    one = one->next;
  }
  return one;
}

/* Starts receiving a reply. Returns false if nobody is waiting for it, or if it is too long. */
static bool begin_reply(struct connection *connection, const unsigned char *head) {
  struct reader reader = {head, head + HEAD_BYTES, false};
  uint32_t code = get_u32(&reader), options = get_u32(&reader), body = get_u32(&reader);
  struct exchange *receiver = code == 0 ? NULL : find_receiver(connection, code);
  if (receiver == NULL || options != 0 || body > receiver->reply_max) return false;
  /* nothing else can follow an Init's failure before its call's reply */
  if (receiver->reply.length != 0) return false;
  connection->receiver = receiver;
  connection->missing = body;
  receiver->is_init = code != receiver->code;
  return true;
}

/*
 * Delivers received bytes to the calls waiting for them. Returns false if they are not a valid
 * reply.
 */
static bool deliver_locked(struct connection *connection) {
  size_t at = 0;
  for (;;) {
    if (connection->receiver == NULL) {
      if (connection->held - at < HEAD_BYTES) break;
      if (!begin_reply(connection, connection->in + at)) return false;
      at += HEAD_BYTES;
    }
    struct exchange *receiver = connection->receiver;
    size_t left = connection->held - at;
    size_t here = left < connection->missing ? left : connection->missing;
    put_bytes(&receiver->reply, connection->in + at, here);
    if (receiver->reply.is_full) return false;
    at += here;
    connection->missing -= here;
    if (connection->missing > 0) break;
    connection->receiver = NULL;
    if (receiver->is_init) {
      take_init_reply(receiver);
    } else {
      receiver->state = ANSWERED;
      pthread_cond_signal(&receiver->woken);
    }
  }
  memmove(connection->in, connection->in + at, connection->held - at);
  connection->held -= at;
  return true;
}

/*
 * Reads what has arrived. Returns 0 at the end of the stream, or -1 with EAGAIN if there is nothing
 * yet.
 */
static ssize_t receive(struct connection *connection) {
  ssize_t got = recv(connection->socket, connection->in + connection->held,
                     sizeof connection->in - connection->held, MSG_DONTWAIT);
  if (got > 0) connection->held += (size_t)got;
  return got;
}

static int64_t now_ns(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
}

/* Busy-waits for a reply, if recent replies arrived quickly. */
static bool receive_spinning(struct connection *connection) {
  if (connection->rest > 0) {
    connection->rest--;
    return false;
  }
  int64_t end = now_ns() + SPIN_NS;
  do {
    ssize_t got = receive(connection);
    if (got > 0) {
      connection->next_rest = REST_MIN;
      return true;
    }
    if (got == 0 || errno != EAGAIN) return false;
  } while (now_ns() < end);
  connection->rest = connection->next_rest;
  if (connection->next_rest < REST_MAX) connection->next_rest *= 2;
  return false;
}

/* Reads once, on behalf of all waiting threads. */
static bool read_connection(struct connection *connection, int64_t deadline) {
  if (receive_spinning(connection)) return true;
  for (;;) {
    if (!socket_wait(connection->socket, false, deadline)) return false;
    ssize_t got = receive(connection);
    if (got > 0) return true;
    if (got == 0 || (errno != EAGAIN && errno != EINTR)) return false;
  }
}

/* Waits for the reply. One of the waiting threads reads while the others sleep. */
static void wait_locked(struct connection *connection, struct exchange *mine) {
  while (mine->state == WAITING) {
    if (connection->is_reading) {
      pthread_cond_wait(&mine->woken, &module_lock);
      continue;
    }
    connection->is_reading = true;
    int64_t deadline = connection->first->deadline;
    int timeout_ms = connection->first->timeout_ms;
    pthread_mutex_unlock(&module_lock);
    bool has_read = read_connection(connection, deadline);
    pthread_mutex_lock(&module_lock);
    connection->is_reading = false;
    /* a call that went to an HSM directly is repeated through the daemon */
    if (!has_read && connection == current && now_ms() >= deadline) {
      timeout_report("the daemon did not answer a call", timeout_ms);
    }
    if (!has_read || !deliver_locked(connection)) break_locked(connection);
  }
}

static void leave_locked(struct connection *connection, struct exchange *mine) {
  struct exchange **at = &connection->first;
  while (*at != mine) at = &(*at)->next;
  *at = mine->next;
  if (connection->last == &mine->next) connection->last = at;
  if (connection->receiver == mine) connection->receiver = NULL;
  /* hand over reading to another waiting thread */
  struct exchange *next = connection->first;
  while (next != NULL && next->state != WAITING) next = next->next;
  if (next != NULL && !connection->is_reading) pthread_cond_signal(&next->woken);
}

/* A call may have to wait for a key generation that was sent before it. */
static void set_deadline_locked(const struct connection *connection, struct exchange *mine) {
  mine->timeout_ms = mine->is_generation ? timeout_scale(WORK_TIMEOUT_MS) : connection->timeout_ms;
  for (const struct exchange *one = connection->first; one != NULL; one = one->next) {
    if (one->is_generation) mine->timeout_ms = one->timeout_ms;
  }
  mine->deadline = now_ms() + mine->timeout_ms;
}

CK_RV connection_exchange(struct connection *connection, struct exchange *mine,
                          const struct buffer *init, const struct buffer *message) {
  static const pthread_cond_t SLEEPING = PTHREAD_COND_INITIALIZER;
  size_t before = init == NULL ? 0 : init->length;
  mine->woken = SLEEPING;
  mine->state = WAITING;
  mine->next = NULL;
  mine->init_rv = CKR_OK;
  pthread_mutex_lock(&module_lock);
  set_deadline_locked(connection, mine);
  *connection->last = mine;
  connection->last = &mine->next;
  pthread_mutex_unlock(&module_lock);

  pthread_mutex_lock(&connection->writing);
  size_t sent = 0;
  /* TCP accepts data for a peer that has closed, and the call could then not be retried */
  if (is_ours(connection) && !(connection->is_remote && socket_is_gone(connection->socket))) {
    sent = socket_send(connection->socket, init == NULL ? NULL : init->bytes, before,
                       message->bytes, message->length, mine->deadline);
  }
  pthread_mutex_unlock(&connection->writing);

  pthread_mutex_lock(&module_lock);
  if (sent < before + message->length) break_locked(connection);
  wait_locked(connection, mine);
  leave_locked(connection, mine);
  bool is_answered = mine->state == ANSWERED;
  pthread_mutex_unlock(&module_lock);
  pthread_cond_destroy(&mine->woken);
  if (is_answered) return CKR_OK;
  return sent == 0 ? CKR_UNSENT : CKR_DEVICE_ERROR;
}
