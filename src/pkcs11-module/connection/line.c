/* with -std=c11, musl hides clock_gettime otherwise */
#define _GNU_SOURCE
#include "line.h"
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>
#include "peer.h"
#include "tables.h"

#define HEAD_BYTES 12
#define READ_BYTES 32768
/*
 * How long to busy-wait for a reply. Waking a sleeping process takes longer than a short operation.
 */
#define AWAKE_NS 150000
/*
 * After a busy-wait times out, this many replies are awaited without one. The number doubles each
 * time.
 */
#define REST_MIN 8
#define REST_MAX 4096

struct line {
  int socket;
  ino_t identity;
  unsigned long number;
  uint32_t code;
  int timeout_ms;
  /* the number of calls using the connection; the last one frees it if it is broken */
  unsigned users;
  bool is_broken, is_reading;
  /* ensures that only one message is written at a time */
  pthread_mutex_t writing;
  struct exchange *first, **last;
  /* the exchange whose reply is being received, and how many bytes of it are missing */
  struct exchange *receiver;
  size_t missing;
  size_t held;
  unsigned char in[READ_BYTES];
  struct line *next_inherited;
  /* how many more replies to await without a busy-wait, and the count to use next time */
  unsigned rest, next_rest;
};

pthread_mutex_t module_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_mutex_t connecting = PTHREAD_MUTEX_INITIALIZER;
static struct line *current;
static unsigned long lines;
/* the parent process's connections, which a child never uses and frees once that is safe */
static struct line *inherited;

/* Functions whose names end in `_locked` are called with the lock held. */

static void break_locked(struct line *line) {
  for (struct exchange *one = line->first; one != NULL; one = one->next) {
    if (one->state == WAITING) one->state = BROKEN;
    pthread_cond_signal(&one->woken);
  }
  if (line->is_broken) return;
  line->is_broken = true;
  if (current == line) current = NULL;
  shutdown(line->socket, SHUT_RDWR);
}

static void free_line(struct line *line) {
  close(line->socket);
  pthread_mutex_destroy(&line->writing);
  wipe(line->in, sizeof line->in);
  free(line);
}

static struct line *take_locked(void) {
  if (current != NULL) current->users++;
  return current;
}

struct line *line_open(int socket, int timeout_ms) {
  struct line *line = socket < 0 ? NULL : calloc(1, sizeof *line);
  if (line == NULL) {
    if (socket >= 0) close(socket);
    return NULL;
  }
  line->socket = socket;
  line->identity = peer_identity(socket);
  pthread_mutex_init(&line->writing, NULL);
  line->last = &line->first;
  line->code = 1;
  line->timeout_ms = timeout_ms;
  line->next_rest = REST_MIN;
  return line;
}

bool line_enter(struct line *line) {
  bool is_free = !line->is_broken && line->users == 0;
  if (is_free) line->users++;
  return is_free;
}

bool line_is_broken(const struct line *line) { return line->is_broken; }

void line_drop(struct line *line) {
  break_locked(line);
  if (line->users == 0) free_line(line);
}

/* Connects to the daemon, while other threads wait for the same connection. */
static struct line *connect_line(void) {
  while (inherited != NULL) {
    struct line *next = inherited->next_inherited;
    free(inherited);
    inherited = next;
  }
  struct line *line = line_open(peer_connect(), CALL_TIMEOUT_MS);
  if (line == NULL) return NULL;
  pthread_mutex_lock(&module_lock);
  line->users = 1;
  line->number = ++lines;
  current = line;
  pthread_mutex_unlock(&module_lock);
  return line;
}

struct line *line_take(void) {
  pthread_mutex_lock(&module_lock);
  struct line *line = take_locked();
  pthread_mutex_unlock(&module_lock);
  if (line != NULL) return line;
  pthread_mutex_lock(&connecting);
  pthread_mutex_lock(&module_lock);
  line = take_locked();
  pthread_mutex_unlock(&module_lock);
  if (line == NULL) line = connect_line();
  pthread_mutex_unlock(&connecting);
  return line;
}

void line_release(struct line *line) {
  pthread_mutex_lock(&module_lock);
  bool is_over = --line->users == 0 && line->is_broken;
  pthread_mutex_unlock(&module_lock);
  if (is_over) free_line(line);
}

unsigned long line_number(const struct line *line) { return line->number; }

unsigned long line_current(void) {
  if (current != NULL && !current->is_reading && peer_is_gone(current->socket)) {
    line_drop(current);
  }
  return current == NULL ? 0 : current->number;
}

/* Replies repeat the code, which is never 0. */
static uint32_t next_code(struct line *line) {
  if (++line->code == 0) line->code = 1;
  return line->code;
}

uint32_t line_next_code(void) { return next_code(current); }

uint32_t line_code(struct line *line) {
  pthread_mutex_lock(&module_lock);
  uint32_t code = next_code(line);
  pthread_mutex_unlock(&module_lock);
  return code;
}

void line_break(struct line *line) {
  pthread_mutex_lock(&module_lock);
  break_locked(line);
  pthread_mutex_unlock(&module_lock);
}

void line_end(void) {
  if (current != NULL) line_drop(current);
}

void line_forget(void) {
  pthread_mutex_lock(&connecting);
  peer_forget();
  pthread_mutex_unlock(&connecting);
}

void line_leave(struct line *line) {
  close(line->socket);
  /* freed later, because not every function is safe to call right after fork */
  line->next_inherited = inherited;
  inherited = line;
}

void line_forked(void) {
  static const pthread_mutex_t FREE = PTHREAD_MUTEX_INITIALIZER;
  /* the mutex may be held by a thread that does not exist in the child */
  connecting = FREE;
  if (current != NULL) line_leave(current);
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

static struct exchange *receiver_of(struct line *line, uint32_t code) {
  struct exchange *one = line->first;
  while (one != NULL && (one->state != WAITING || (one->code != code && one->init_code != code))) {
    one = one->next;
  }
  return one;
}

/* Starts receiving a reply. Returns false if nobody is waiting for it, or if it is too long. */
static bool begin_reply(struct line *line, const unsigned char *head) {
  struct reader reader = {head, head + HEAD_BYTES, false};
  uint32_t code = get_u32(&reader), options = get_u32(&reader), body = get_u32(&reader);
  struct exchange *receiver = code == 0 ? NULL : receiver_of(line, code);
  if (receiver == NULL || options != 0 || body > receiver->reply_max) return false;
  /* nothing else can follow an Init's failure before its call's reply */
  if (receiver->reply.length != 0) return false;
  line->receiver = receiver;
  line->missing = body;
  receiver->is_init = code != receiver->code;
  return true;
}

/*
 * Delivers received bytes to the calls waiting for them. Returns false if they are not a valid
 * reply.
 */
static bool deliver_locked(struct line *line) {
  size_t at = 0;
  for (;;) {
    if (line->receiver == NULL) {
      if (line->held - at < HEAD_BYTES) break;
      if (!begin_reply(line, line->in + at)) return false;
      at += HEAD_BYTES;
    }
    struct exchange *receiver = line->receiver;
    size_t here = line->held - at < line->missing ? line->held - at : line->missing;
    put_bytes(&receiver->reply, line->in + at, here);
    if (receiver->reply.is_full) return false;
    at += here;
    line->missing -= here;
    if (line->missing > 0) break;
    line->receiver = NULL;
    if (receiver->is_init) {
      take_init_reply(receiver);
    } else {
      receiver->state = ANSWERED;
      pthread_cond_signal(&receiver->woken);
    }
  }
  memmove(line->in, line->in + at, line->held - at);
  line->held -= at;
  return true;
}

/*
 * Reads what has arrived. Returns 0 at the end of the stream, or -1 with EAGAIN if there is nothing
 * yet.
 */
static ssize_t receive(struct line *line) {
  ssize_t got =
      recv(line->socket, line->in + line->held, sizeof line->in - line->held, MSG_DONTWAIT);
  if (got > 0) line->held += (size_t)got;
  return got;
}

static int64_t now_ns(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
}

/* Busy-waits for a reply, if recent replies arrived quickly. */
static bool receive_awake(struct line *line) {
  if (line->rest > 0) {
    line->rest--;
    return false;
  }
  int64_t end = now_ns() + AWAKE_NS;
  do {
    ssize_t got = receive(line);
    if (got > 0) {
      line->next_rest = REST_MIN;
      return true;
    }
    if (got == 0 || errno != EAGAIN) return false;
  } while (now_ns() < end);
  line->rest = line->next_rest;
  if (line->next_rest < REST_MAX) line->next_rest *= 2;
  return false;
}

/* Reads once, on behalf of all waiting threads. */
static bool read_line(struct line *line, int64_t deadline) {
  if (receive_awake(line)) return true;
  for (;;) {
    if (!peer_wait(line->socket, false, deadline)) return false;
    ssize_t got = receive(line);
    if (got > 0) return true;
    if (got == 0 || (errno != EAGAIN && errno != EINTR)) return false;
  }
}

/* Waits for the reply. One of the waiting threads reads while the others sleep. */
static void wait_locked(struct line *line, struct exchange *mine) {
  while (mine->state == WAITING) {
    if (line->is_reading) {
      pthread_cond_wait(&mine->woken, &module_lock);
      continue;
    }
    line->is_reading = true;
    int64_t deadline = line->first->deadline;
    pthread_mutex_unlock(&module_lock);
    bool has_read = read_line(line, deadline);
    pthread_mutex_lock(&module_lock);
    line->is_reading = false;
    if (!has_read || !deliver_locked(line)) break_locked(line);
  }
}

static void leave_locked(struct line *line, struct exchange *mine) {
  struct exchange **at = &line->first;
  while (*at != mine) at = &(*at)->next;
  *at = mine->next;
  if (line->last == &mine->next) line->last = at;
  if (line->receiver == mine) line->receiver = NULL;
  /* hand over reading to another waiting thread */
  struct exchange *next = line->first;
  while (next != NULL && next->state != WAITING) next = next->next;
  if (next != NULL && !line->is_reading) pthread_cond_signal(&next->woken);
}

CK_RV line_exchange(struct line *line, struct exchange *mine, const struct buffer *init,
                    const struct buffer *message) {
  static const pthread_cond_t SLEEPING = PTHREAD_COND_INITIALIZER;
  size_t before = init == NULL ? 0 : init->length;
  mine->woken = SLEEPING;
  mine->state = WAITING;
  mine->next = NULL;
  mine->init_rv = CKR_OK;
  pthread_mutex_lock(&module_lock);
  mine->deadline = now_ms() + line->timeout_ms;
  *line->last = mine;
  line->last = &mine->next;
  pthread_mutex_unlock(&module_lock);

  pthread_mutex_lock(&line->writing);
  /* the descriptor is no longer ours, so it must not be written to or closed */
  if (peer_identity(line->socket) != line->identity) line->socket = -1;
  size_t sent = peer_send(line->socket, init == NULL ? NULL : init->bytes, before, message->bytes,
                          message->length, mine->deadline);
  pthread_mutex_unlock(&line->writing);

  pthread_mutex_lock(&module_lock);
  if (sent < before + message->length) break_locked(line);
  wait_locked(line, mine);
  leave_locked(line, mine);
  bool is_answered = mine->state == ANSWERED;
  pthread_mutex_unlock(&module_lock);
  pthread_cond_destroy(&mine->woken);
  if (is_answered) return CKR_OK;
  return sent == 0 ? CKR_UNSENT : CKR_DEVICE_ERROR;
}
