#define _GNU_SOURCE
#include "bytes.h"
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
#include "tables.h"

_Static_assert(sizeof(unsigned long) == 8, "the module needs a platform of 64 bits");

#define ABSENT 0xffffffffU
#define ARRAY_MAX 0x7fffffffU

void wipe(void *at, size_t count) {
  memset(at, 0, count);
  /* keeps the compiler from optimizing the memset away */
  __asm__ __volatile__("" : : "r"(at) : "memory");
}

void buffer_begin(struct buffer *buffer) {
  buffer->bytes = buffer->own;
  buffer->length = 0;
  buffer->capacity = sizeof buffer->own;
  buffer->is_full = buffer->keeps_mistakes = buffer->reads_every_parameter = false;
  buffer->hides_secrets = buffer->doubts_pointers = false;
}

void buffer_end(struct buffer *buffer) {
  wipe(buffer->bytes, buffer->length);
  if (buffer->bytes != buffer->own) free(buffer->bytes);
  buffer->bytes = buffer->own;
}

void buffer_free(struct buffer *buffer) {
  if (buffer == NULL) return;
  buffer_end(buffer);
  free(buffer);
}

static bool grow(struct buffer *buffer, size_t needed) {
  size_t capacity = needed > 2 * buffer->capacity ? needed : 2 * buffer->capacity;
  unsigned char *grown = needed > BODY_MAX ? NULL : malloc(capacity);
  if (grown == NULL) return false;
  memcpy(grown, buffer->bytes, buffer->length);
  wipe(buffer->bytes, buffer->length);
  if (buffer->bytes != buffer->own) free(buffer->bytes);
  buffer->bytes = grown;
  buffer->capacity = capacity;
  return true;
}

unsigned char *buffer_extend(struct buffer *buffer, size_t count) {
  if (buffer->is_full) return NULL;
  if (count > buffer->capacity - buffer->length &&
      (count > BODY_MAX || !grow(buffer, buffer->length + count))) {
    buffer->is_full = true;
    return NULL;
  }
  unsigned char *at = buffer->bytes + buffer->length;
  buffer->length += count;
  return at;
}

#ifdef __linux__
/*
 * Has the kernel read a word, by waiting on it for no time. Unlike the calls that are meant for
 * reading memory, this one passes seccomp filters, because every mutex needs it.
 */
static bool is_page_readable(uintptr_t page) {
  enum { WAIT_PRIVATE = 128, UNLIKELY_VALUE = 0x6b73706e };
  struct timespec no_time = {0, 0};
  return syscall(SYS_futex, page, WAIT_PRIVATE, UNLIKELY_VALUE, &no_time) == 0 || errno != EFAULT;
}
#endif

bool is_readable(const void *bytes, size_t count) {
  if (count == 0) return true;
  if (bytes == NULL || count > BODY_MAX) return false;
#ifdef __linux__
  uintptr_t first = (uintptr_t)bytes, last = first + count - 1;
  if (last < first) return false;
  for (uintptr_t page = first / 4096; page <= last / 4096; page++) {
    if (!is_page_readable(page * 4096)) return false;
  }
#endif
  return true;
}

bool may_read(const struct buffer *to, const void *bytes, size_t count) {
  return !to->doubts_pointers || is_readable(bytes, count);
}

void set_u32(unsigned char *at, uint32_t value) {
  for (int i = 3; i >= 0; i--, value >>= 8) at[i] = (unsigned char)value;
}

void put_u8(struct buffer *to, unsigned value) {
  unsigned char *at = buffer_extend(to, 1);
  if (at != NULL) *at = (unsigned char)value;
}

void put_u32(struct buffer *to, uint32_t value) {
  unsigned char *at = buffer_extend(to, 4);
  if (at != NULL) set_u32(at, value);
}

void put_u64(struct buffer *to, uint64_t value) {
  put_u32(to, (uint32_t)(value >> 32));
  put_u32(to, (uint32_t)value);
}

void put_ulong(struct buffer *to, unsigned long value) { put_u64(to, value); }

void put_bytes(struct buffer *to, const void *bytes, size_t count) {
  unsigned char *at = buffer_extend(to, count);
  if (at != NULL && count > 0) memcpy(at, bytes, count);
}

void put_array(struct buffer *to, const void *bytes, size_t count) {
  if (bytes == NULL) {
    put_u32(to, ABSENT);
    return;
  }
  /* a length that overflows 32 bits would not fit into the buffer anyway */
  put_u32(to, (uint32_t)count);
  put_bytes(to, bytes, count);
}

const unsigned char *get_bytes(struct reader *from, size_t count) {
  if (from->is_bad || count > (size_t)(from->end - from->at)) {
    from->is_bad = true;
    return NULL;
  }
  const unsigned char *at = from->at;
  from->at += count;
  return at;
}

uint8_t get_u8(struct reader *from) {
  const unsigned char *at = get_bytes(from, 1);
  return at == NULL ? 0 : *at;
}

uint32_t get_u32(struct reader *from) {
  const unsigned char *at = get_bytes(from, 4);
  if (at == NULL) return 0;
  return (uint32_t)at[0] << 24 | (uint32_t)at[1] << 16 | (uint32_t)at[2] << 8 | at[3];
}

uint64_t get_u64(struct reader *from) {
  uint64_t high = get_u32(from);
  return high << 32 | get_u32(from);
}

unsigned long get_ulong(struct reader *from) { return get_u64(from); }

const unsigned char *get_array(struct reader *from, size_t *count) {
  uint32_t length = get_u32(from);
  *count = 0;
  if (length == ABSENT) return NULL;
  if (length >= ARRAY_MAX) from->is_bad = true;
  const unsigned char *at = get_bytes(from, length);
  if (at != NULL) *count = length;
  return at;
}
