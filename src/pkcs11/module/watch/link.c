#define _GNU_SOURCE
#include "link.h"
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>
#include "control.h"
#include "directory.h"
#include "program.h"
#include "sessions.h"
#include "socket.h"

#define HEAD_BYTES 12
#define ANSWER_BYTES 12
#define LIFE_BYTES 20
#define RETRY_MS 100
#define POLL_MS 100

enum state {
  /* it has not looked for a daemon yet, or must look again */
  CLOSED,
  ABSENT,
  /* a daemon runs, but could not be connected to, so its records are lost */
  UNREACHABLE,
  CONNECTED
};

/* Lets the daemon recognize a program that connects again, and the parent of a forked one. */
struct life {
  /* the process, and the time of its first connection; zeros until then */
  uint32_t id[3];
  uint64_t records;
};

/* guards the socket; never held across a call of the library */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static _Atomic enum state state;
static _Atomic int64_t retry_at;
static int descriptor = -1;
static ino_t identity;
static struct life own, parent;
static uint32_t connections, questions;
/* the daemon's count of changes to its HSMs when it last answered */
static atomic_uint epoch;
static atomic_uint generation;
static atomic_bool has_new_sessions, has_new_directory;
/* whether the daemon has let a deadline pass, and has read nothing since */
static bool is_stalled;

size_t link_begin_message(struct buffer *to, unsigned kind) {
  put_u32(to, kind);
  put_u64(to, 0);
  return to->length;
}

void link_end_message(struct buffer *to, size_t begin) {
  if (!to->is_full) set_u32(to->bytes + begin - 4, (uint32_t)(to->length - begin));
}

static bool is_ours(void) { return socket_is_ours(descriptor, identity); }

static void disconnect(enum state next) {
  if (is_ours()) close(descriptor);
  descriptor = -1;
  connections++;
  retry_at = now_ms() + RETRY_MS;
  state = next;
}

static void in_child(void) {
  pthread_mutex_init(&mutex, NULL);
  /* a process that has made no call passes on what it has inherited */
  if (own.records > 0) parent = own;
  own = (struct life){0};
  disconnect(CLOSED);
}

__attribute__((constructor)) static void guard_forks(void) { pthread_atfork(NULL, NULL, in_child); }

/* A signal handler may call exit while its thread has the lock. */
__attribute__((destructor)) static void unload(void) {
  if (pthread_mutex_trylock(&mutex) != 0) return;
  disconnect(CLOSED);
  pthread_mutex_unlock(&mutex);
}

void link_close(void) {
  pthread_mutex_lock(&mutex);
  own = parent = (struct life){0};
  disconnect(CLOSED);
  pthread_mutex_unlock(&mutex);
}

/* Whether a program has waited in vain, and the daemon has shown no sign of life since. */
static bool is_frozen(void) { return control->stalled == control->beat + 1; }

/* Only a check and a question are worth waiting for, and only until the daemon has failed once. */
static int64_t find_deadline(bool waits) {
  return waits && !is_stalled && !is_frozen() ? now_ms() + timeout_scale(WATCH_WAIT_MS) : 0;
}

static void put_life(struct buffer *to, const struct life *life) {
  for (int i = 0; i < 3; i++) put_u32(to, life->id[i]);
  put_u64(to, life->records);
}

static bool greet(const struct daemon *daemon) {
  struct timespec now;
  if (own.id[0] == 0 && clock_gettime(CLOCK_MONOTONIC, &now) == 0) {
    own = (struct life){{(uint32_t)getpid(), (uint32_t)now.tv_sec, (uint32_t)now.tv_nsec}, 0};
  }
  char program[PROGRAM_MAX];
  size_t length = describe_program(program);
  struct buffer hello;
  buffer_begin(&hello);
  put_u32(&hello, MESSAGE_HELLO);
  put_u32(&hello, (uint32_t)length);
  put_u32(&hello, 4 + WATCH_SECRET_CHARS + 2 * LIFE_BYTES);
  put_bytes(&hello, program, length);
  put_u32(&hello, WATCH_VERSION);
  put_bytes(&hello, daemon->secret, WATCH_SECRET_CHARS);
  put_life(&hello, &own);
  put_life(&hello, &parent);
  bool is_sent = socket_send(descriptor, "", 0, hello.bytes, hello.length, 0) == hello.length;
  buffer_end(&hello);
  if (is_sent) control->greetings++;
  return is_sent;
}

static enum state open_socket(const struct daemon *daemon) {
  descriptor = socket_create(AF_UNIX);
  if (descriptor < 0) return UNREACHABLE;
  fcntl(descriptor, F_SETFL, O_NONBLOCK);
  identity = socket_identity(descriptor);
  int64_t deadline = find_deadline(control->flags & (WATCH_CHECK | WATCH_ASK));
  while (connect(descriptor, (const struct sockaddr *)&daemon->endpoint, sizeof daemon->endpoint)) {
    if (errno != EAGAIN) return errno == ECONNREFUSED || errno == ENOENT ? ABSENT : UNREACHABLE;
    is_stalled |= deadline != 0 && now_ms() >= deadline;
    if (now_ms() >= deadline) return UNREACHABLE;
    poll(NULL, 0, 1);
  }
  struct ucred peer;
  socklen_t size = sizeof peer;
  if (getsockopt(descriptor, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0) return UNREACHABLE;
  if (peer.uid != daemon->owner) return ABSENT;
  /* as much as the system allows, so that fewer records of a burst wait or are lost */
  setsockopt(descriptor, SOL_SOCKET, SO_SNDBUF, &(int){4 << 20}, sizeof(int));
  return greet(daemon) ? CONNECTED : UNREACHABLE;
}

static void reconnect(void) {
  /* a program that has run out of descriptors or changed its root cannot open the file again */
  bool had_daemon = state != ABSENT && (control->flags & WATCH_RUNNING) != 0;
  disconnect(state);
  struct daemon daemon;
  enum state next = had_daemon ? UNREACHABLE : ABSENT;
  if (control_open(&daemon)) next = open_socket(&daemon);
  if (next != CONNECTED) {
    disconnect(next);
    return;
  }
  /* in a drill the first call asks, so that the daemon sees the process while it still exists */
  epoch = control->epoch - ((control->flags & WATCH_DRILL) != 0);
  generation++;
  has_new_sessions = has_new_directory = true;
  state = CONNECTED;
}

static bool is_due(void) {
  if (state == CONNECTED) return (control->flags & WATCH_RUNNING) == 0;
  return state == CLOSED || now_ms() >= retry_at;
}

/* A thread that was cancelled in here would keep the lock. */
static int lock(void) {
  int before;
  pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before);
  pthread_mutex_lock(&mutex);
  return before;
}

static void unlock(int before) {
  pthread_mutex_unlock(&mutex);
  pthread_setcancelstate(before, NULL);
}

unsigned link_wishes(enum call_id id) {
  if (is_due()) {
    int before = lock();
    if (is_due()) reconnect();
    unlock(before);
  }
  if (state == ABSENT) return 0;
  unsigned flags = control->flags;
  bool is_asked = control->asked[id / 32 % WATCH_ASKED_WORDS] >> id % 32 & 1;
  return flags | (is_asked || control->epoch != epoch ? WATCH_ASK : 0);
}

void link_note_unwatched(void) {
  if (link_wishes(0) == 0) return;
  control->lost++;
  control->unanswered++;
}

unsigned link_generation(void) { return generation; }
void link_note_sessions(void) { has_new_sessions = true; }
void link_note_directory(void) { has_new_directory = true; }

static void put_news(struct buffer *to, atomic_bool *is_new, unsigned kind,
                     void (*put)(struct buffer *)) {
  if (!*is_new || !atomic_exchange(is_new, false)) return;
  size_t begin = link_begin_message(to, kind);
  put(to);
  link_end_message(to, begin);
}

/* Needs the lock. */
static bool try_to_send(const struct buffer *all, bool waits) {
  if (state == CONNECTED && !is_ours()) reconnect();
  if (state != CONNECTED) return false;
  struct buffer news;
  buffer_begin(&news);
  if (control->flags & WATCH_OTHER_LIBRARY) has_new_directory = false;
  bool has_directory = has_new_directory;
  put_news(&news, &has_new_directory, MESSAGE_DIRECTORY, directory_put);
  put_news(&news, &has_new_sessions, MESSAGE_TOKENS, sessions_put_tokens);
  size_t first = news.is_full ? 0 : news.length;
  size_t sent =
      socket_send(descriptor, news.bytes, first, all->bytes, all->length, find_deadline(waits));
  bool is_sent = sent == first + all->length, is_gone = errno == EPIPE || errno == ECONNRESET;
  buffer_end(&news);
  is_stalled = !is_sent && !is_gone && (waits || is_stalled);
  if (is_sent) return true;
  has_new_sessions = true;
  has_new_directory |= has_directory;
  /* nothing can follow half a message */
  if (is_gone || sent > 0) disconnect(CLOSED);
  return false;
}

/* The daemon may have been restarted. Needs the lock. */
static bool send_messages(const struct buffer *all, bool waits) {
  if (try_to_send(all, waits)) return true;
  if (state != CLOSED) return false;
  reconnect();
  return try_to_send(all, waits);
}

bool link_send(const struct buffer *all, bool has_record) {
  int before = lock();
  bool is_sent = !all->is_full && send_messages(all, control->flags & WATCH_CHECK);
  if (has_record && is_sent) own.records++;
  if (has_record && !is_sent && state != ABSENT) control->lost++;
  unlock(before);
  return is_sent;
}

/*
 * Each thread takes only its own answer from the socket, so that a delay holds up only one call.
 * It is called with the lock, and releases it while it waits.
 */
static bool receive(uint32_t question, struct answer *answer) {
  uint32_t connection = connections;
  /* the daemon itself ends a call that takes CALL_TIMEOUT_MS */
  int64_t deadline = now_ms() + timeout_scale(CALL_TIMEOUT_MS + WATCH_WAIT_MS);
  unsigned beat = control->beat;
  int64_t beat_at = now_ms();
  while (connection == connections && is_ours()) {
    unsigned char bytes[ANSWER_BYTES];
    ssize_t got = recv(descriptor, bytes, sizeof bytes, MSG_PEEK | MSG_DONTWAIT);
    struct reader from = {bytes, bytes + sizeof bytes, false};
    if (got == sizeof bytes && get_u32(&from) == question) {
      answer->rv = get_u32(&from);
      answer->losses = get_u32(&from);
      return recv(descriptor, bytes, sizeof bytes, MSG_DONTWAIT) == got;
    }
    bool is_gone = got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR);
    if (beat != control->beat) {
      beat = control->beat;
      beat_at = now_ms();
    } else if (now_ms() - beat_at >= timeout_scale(WATCH_WAIT_MS)) {
      control->stalled = beat + 1;
    }
    if (is_gone || is_frozen() || now_ms() >= deadline) {
      /* a late answer must not be taken for that of the next question */
      disconnect(CLOSED);
      break;
    }
    struct pollfd readable = {descriptor, POLLIN, 0};
    pthread_mutex_unlock(&mutex);
    if (got > 0) nanosleep(&(struct timespec){0, 50000}, NULL);
    else poll(&readable, 1, POLL_MS);
    pthread_mutex_lock(&mutex);
  }
  return false;
}

static bool exchange(struct buffer *message, uint32_t question, struct answer *answer) {
  link_end_message(message, HEAD_BYTES);
  bool is_answered = !is_frozen() && send_messages(message, true) && receive(question, answer);
  if (!is_answered && state != ABSENT) control->unanswered++;
  buffer_end(message);
  return is_answered;
}

static struct answer ask(struct buffer *message, uint32_t question) {
  struct answer answer = {.rv = CKR_OK};
  unsigned current = control->epoch;
  if (exchange(message, question, &answer)) epoch = current;
  return answer;
}

/* Begins a message that names a call, and returns the number of its question. Needs the lock. */
static uint32_t begin_question(struct buffer *to, unsigned kind, const struct watched_call *call) {
  if (++questions == 0) questions++;
  buffer_begin(to);
  link_begin_message(to, kind);
  put_u32(to, questions);
  put_u32(to, call->id);
  put_ulong(to, CALL_FORMATS[call->id].in_session ? call->words[0] : 0);
  put_u8(to, call->is_length_query);
  return questions;
}

struct answer link_ask_before(struct watched_call *call) {
  int before = lock();
  struct buffer message;
  call->question = begin_question(&message, MESSAGE_BEFORE, call);
  struct answer answer = ask(&message, call->question);
  unlock(before);
  return answer;
}

struct answer link_ask_after(const struct watched_call *call) {
  int before = lock();
  struct buffer message;
  buffer_begin(&message);
  link_begin_message(&message, MESSAGE_AFTER);
  put_u32(&message, call->question);
  put_ulong(&message, call->rv);
  struct answer answer = ask(&message, call->question);
  unlock(before);
  return answer;
}
