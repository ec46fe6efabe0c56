/* Reads and writes the protocol's primitives: big-endian numbers and length-prefixed arrays. */
#ifndef BYTES_H
#define BYTES_H
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define BUFFER_OWN_BYTES 1024

/* An output buffer of up to BODY_MAX bytes. Most messages fit into `own` and need no allocation. */
struct buffer {
  unsigned char *bytes;
  size_t length, capacity;
  /* set when memory ran out or the size limit was reached; nothing more is written */
  bool is_full;
  /* whether a value of the wrong size is sent on for SoftHSM2 to judge, instead of refused */
  bool keeps_mistakes;
  /* whether a standard parameter is read even if SoftHSM2 would ignore it or not know its size */
  bool reads_every_parameter;
  /* whether key values and a parameter's data are left out */
  bool hides_secrets;
  /* whether pointers may be invalid, because SoftHSM2 may have answered without following them */
  bool doubts_pointers;
  unsigned char own[BUFFER_OWN_BYTES];
};

void buffer_begin(struct buffer *buffer);
/* Wipes and frees the contents, because messages contain PINs and data. */
void buffer_end(struct buffer *buffer);
/* Like buffer_end, and also frees a buffer from malloc. Accepts NULL. */
void buffer_free(struct buffer *buffer);
/* Reserves `count` more bytes, which count as written. Returns NULL if they do not fit. */
unsigned char *buffer_extend(struct buffer *buffer, size_t count);

/* Whether the memory can be read. It says yes if the system does not tell. */
bool is_readable(const void *bytes, size_t count);
/* Whether a value may be read in order to write it to this buffer. */
bool may_read(const struct buffer *to, const void *bytes, size_t count);

void put_u8(struct buffer *to, unsigned value);
void put_u32(struct buffer *to, uint32_t value);
void put_u64(struct buffer *to, uint64_t value);
/* Writes a CK_ULONG. An unavailable value has all bits set. */
void put_ulong(struct buffer *to, unsigned long value);
void put_bytes(struct buffer *to, const void *bytes, size_t count);
/* Writes the length, then the bytes. NULL is written as an absent array. */
void put_array(struct buffer *to, const void *bytes, size_t count);
void set_u32(unsigned char *at, uint32_t value);

/* Reads a message. Once a read goes past the end, `is_bad` is set and all reads return 0. */
struct reader {
  const unsigned char *at, *end;
  bool is_bad;
};

uint8_t get_u8(struct reader *from);
uint32_t get_u32(struct reader *from);
uint64_t get_u64(struct reader *from);
unsigned long get_ulong(struct reader *from);
const unsigned char *get_bytes(struct reader *from, size_t count);
/*
 * Returns a pointer to an array inside the message, or NULL with length 0 if the array is absent.
 */
const unsigned char *get_array(struct reader *from, size_t *count);

void wipe(void *at, size_t count);

#endif
