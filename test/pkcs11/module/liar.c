#include "liar.h"
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>
#include "tables.h"
#include "bytes.h"

#define REQUEST_MAX (1 << 17)

static _Thread_local struct dice dice;
static _Atomic uint64_t seeds;
static int listener;
_Atomic unsigned long answers, direct_answers;
static struct sockaddr_un endpoint = {.sun_family = AF_UNIX};
/* the number of threads that are waiting for a connection */
static _Atomic int idle = 1;
static _Thread_local unsigned char request[REQUEST_MAX];

uint32_t roll(struct dice *from, uint32_t below) {
  from->state ^= from->state << 13;
  from->state ^= from->state >> 7;
  from->state ^= from->state << 17;
  return (uint32_t)(from->state >> 16) % below;
}

static void put_noise(struct buffer *to, uint32_t count) {
  for (uint32_t i = 0; i < count; i++) put_u8(to, roll(&dice, 256));
}

/* Returns a random, usually small number, for handles, lengths and return values. */
static uint64_t number(void) {
  static const uint64_t EDGES[] = {0, 1, 0x7fffffff, 0xffffffff, 1ULL << 40, ~0ULL};
  return roll(&dice, 8) == 0 ? EDGES[roll(&dice, 6)] : roll(&dice, 64);
}

/* Writes the requested attributes, with lengths and values that may not fit the buffers. */
static void put_attributes(struct buffer *to, struct reader *capacities) {
  uint32_t count = get_u32(capacities);
  put_u32(to, count);
  for (uint32_t i = 0; i < count && !capacities->is_bad; i++) {
    uint32_t type = get_u32(capacities), capacity = get_u32(capacities);
    uint32_t length = roll(&dice, 4) == 0 ? (uint32_t)number() : capacity;
    put_u32(to, type);
    put_u8(to, roll(&dice, 8) != 0);
    put_u32(to, length);
    if (length > 4096) length = 4096;
    if ((type >= 0x40000211 && type <= 0x40000213) || type == CKA_DECAPSULATE_TEMPLATE) {
      if (capacity == 0) put_u32(to, 0);
      else put_attributes(to, capacities);
    } else if (type == 0x40000600) {
      put_u32(to, length / 8);
      put_noise(to, length / 8 * 8);
    } else if (type < 3 || (type >= 0x103 && type < 0x10d) || type == 0x162) {
      put_noise(to, type == 0 ? 8 : 1);
    } else if (type == 0x100 || type == 0x161) {
      put_noise(to, 8);
    } else {
      put_u32(to, length);
      put_noise(to, length);
    }
  }
}

/*
 * Writes a result for each token of the reply's signature. Results with a length sometimes exceed
 * the caller's buffer.
 */
static void put_results(struct buffer *to, const struct call_format *format, struct reader body) {
  const unsigned char *size = format->text_sizes;
  uint32_t capacity = (uint32_t)number();
  for (const char *at = format->reply; *at != '\0'; at++) {
    if (*at == 'u') put_u64(to, number());
    if (*at == 'v') put_noise(to, 2);
    if (*at == 's') {
      put_u32(to, *size);
      /* direct the module to this socket, which also acts as a fake HSM */
      if (format == &CALL_FORMATS[CALL_C_DirectUse] && at == format->reply && roll(&dice, 8) != 0) {
        put_bytes(to, endpoint.sun_path, *size++);
      } else {
        put_noise(to, *size++);
      }
    }
    if (*at != 'a') continue;
    at++;
    if (*at == 'A') {
      get_bytes(&body, 16);
      put_attributes(to, &body);
    } else if (*at == 'P') {
      put_u32(to, roll(&dice, 2) ? 12 : 0xffffffff);
      put_noise(to, 12);
    } else {
      bool has_value = roll(&dice, 4) != 0;
      uint32_t count = capacity > 4096 ? 4096 : capacity;
      put_u8(to, has_value);
      put_u32(to, count);
      if (has_value) put_noise(to, count * (*at == 'u' ? 8 : 1));
    }
  }
}

/*
 * Writes a reply. Returns whether it can be read to its end; if not, the peer must not be left
 * waiting for more.
 */
static bool put_reply(struct buffer *to, uint32_t code, struct reader body) {
  uint32_t id = get_u32(&body);
  size_t length;
  get_array(&body, &length);
  put_u32(to, code);
  put_u32(to, 0);
  put_u32(to, 0);
  if (roll(&dice, 6) == 0) {
    put_u32(to, 0);
    put_array(to, "u", 1);
    put_u64(to, number());
  } else {
    put_u32(to, id);
    put_array(to, CALL_FORMATS[id].reply, strlen(CALL_FORMATS[id].reply));
    put_results(to, &CALL_FORMATS[id], body);
  }
  set_u32(to->bytes + 8, (uint32_t)to->length - 12);
  /* corrupt the reply: change a few random bytes, or truncate it */
  bool is_single_part = roll(&dice, 100) != 0;
  for (uint32_t i = roll(&dice, 18); i < 3; i++) {
    uint32_t at = roll(&dice, (uint32_t)to->length);
    to->bytes[at] = (unsigned char)roll(&dice, 256);
    if (at < 12) is_single_part = false;
  }
  if (!is_single_part) to->length = roll(&dice, (uint32_t)to->length) + 1;
  return is_single_part;
}

static bool read_all(int peer, unsigned char *into, size_t count) {
  while (count > 0) {
    ssize_t got = recv(peer, into, count, 0);
    if (got <= 0) return false;
    into += got;
    count -= (size_t)got;
  }
  return true;
}

/* Handles one request. Returns false when the connection should be closed. */
static bool answer(int peer, bool is_first) {
  unsigned char head[12];
  if (!read_all(peer, head, sizeof head)) return false;
  struct reader reader = {head, head + 12, false};
  uint32_t code = get_u32(&reader), options = get_u32(&reader), body = get_u32(&reader);
  if (options + body > REQUEST_MAX) return false;
  if (!read_all(peer, request, options + body)) return false;
  struct reader rest = {request + options, request + options + body, false};
  /* an Init that is sent ahead of a call gets a reply only if it fails */
  if (options == 1 && roll(&dice, 4) != 0) return true;
  struct buffer reply;
  bool goes_on = roll(&dice, 500) != 0;
  buffer_begin(&reply);
  if (is_first) {
    static const unsigned char HELLO[] = {DIALECT, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0,
                                          0,       8, 0, 0, 0, 1, 0, 0, 0, 0};
    put_bytes(&reply, HELLO, sizeof HELLO);
  } else {
    goes_on = put_reply(&reply, code, rest) && goes_on;
  }
  answers++;
  bool is_sent = send(peer, reply.bytes, reply.length, MSG_NOSIGNAL) == (ssize_t)reply.length;
  buffer_end(&reply);
  return is_sent && goes_on;
}

/*
 * Serves one connection from the module, either as the daemon or, if it starts with a ticket, as an
 * HSM.
 */
static void talk(int peer) {
  unsigned char first, ticket[TICKET_CHARS];
  dice.state = ++seeds * 2 + 1;
  bool goes_on = read_all(peer, &first, 1), is_direct = first != DIALECT;
  /* the first connection is the module's question, and an HSM's ticket may begin like it */
  static _Atomic bool is_asked;
  if (goes_on && first == HAS_3_2 && !is_asked) {
    is_asked = true;
    send(peer, "\1", 1, MSG_NOSIGNAL);
    goes_on = false;
  }
  if (is_direct) goes_on = goes_on && read_all(peer, ticket, sizeof ticket - 1);
  for (bool is_first = !is_direct; goes_on; is_first = false) {
    goes_on = answer(peer, is_first);
    if (is_direct) direct_answers++;
  }
  close(peer);
}

/*
 * Each thread serves many connections in turn, because creating a thread is too slow under a
 * sanitizer.
 */
static void *serve(void *unused) {
  for (;;) {
    pthread_t thread;
    int peer = accept(listener, NULL, NULL);
    if (--idle == 0) {
      idle++;
      if (pthread_create(&thread, NULL, serve, unused) != 0) abort();
    }
    talk(peer);
    idle++;
  }
  return NULL;
}

void start_liar(const char *path, uint64_t seed) {
  strncpy(endpoint.sun_path, path, sizeof endpoint.sun_path - 1);
  seeds = seed;
  listener = socket(AF_UNIX, SOCK_STREAM, 0);
  bind(listener, (struct sockaddr *)&endpoint, sizeof endpoint);
  listen(listener, 8);
  pthread_t thread;
  pthread_create(&thread, NULL, serve, NULL);
}
