/* The row types of the tables in tables.c, which are generated from the protocol's definitions. */
#ifndef FORMATS_H
#define FORMATS_H
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include "parameters.h"

#define TEXTS_MAX 5

/* A call's signatures: sequences of the protocol's tokens. */
struct call_format {
  const char *request, *reply;
  unsigned char text_sizes[TEXTS_MAX];
  bool in_session;
};

/* What the module in SoftHSM2's place knows about a call. */
struct watched_format {
  /* one bit for each parameter that is an object's handle */
  unsigned char objects;
  /* one bit for each parameter that receives the handle of a new object */
  unsigned short created;
  bool is_always_sent;
};

enum attribute_kind {
  ATTRIBUTE_BYTE,
  ATTRIBUTE_ULONG,
  ATTRIBUTE_BYTES,
  ATTRIBUTE_DATE,
  ATTRIBUTE_MECHANISMS,
  ATTRIBUTE_TEMPLATES
};

struct attribute_format {
  CK_ATTRIBUTE_TYPE type;
  enum attribute_kind kind;
};

enum field_format {
  FIELD_ULONG,
  FIELD_FLAG,
  /* a pointer at `at`, the length at `more` */
  FIELD_BYTES,
  /* like FIELD_BYTES, but the HSM may choose the value if it is absent or zero */
  FIELD_RETURNED,
  /* `more` bytes within the struct */
  FIELD_INLINE,
  /* the whole parameter */
  FIELD_WHOLE,
  /* a number from 1 to `more` */
  FIELD_CHOICE,
  /* a pointer to `of` */
  FIELD_STRUCT,
  /* a pointer to `more` CK_PRF_DATA_PARAM, whose values are one of `of` */
  FIELD_LIST,
  /*
   * like FIELD_LIST, with each of `of` exactly once; sent in their order, with a zero byte after
   * the second
   */
  FIELD_LABELLED,
  /* a field that this struct lacks */
  FIELD_NO_ULONG,
  FIELD_NO_FLAG,
  /* not sent, and must be 0 */
  FIELD_ZERO
};

struct layout;

struct field {
  enum field_format format;
  unsigned short at, more;
  const struct layout *of;
};

/* A struct, and how its fields are encoded. */
struct layout {
  /* for a list item: its type */
  CK_ULONG number;
  /* 0 for bytes of any length */
  size_t size;
  unsigned char code, count;
  const struct field *fields;
};

struct mechanism_format {
  CK_MECHANISM_TYPE type;
  unsigned char code;
  /* whether SoftHSM2 never reads the parameter, whose pointers may then be invalid */
  bool is_ignored;
};

extern const struct call_format CALL_FORMATS[];
extern const struct watched_format WATCH_CALLS[];
extern const struct attribute_format ATTRIBUTE_FORMATS[];
extern const size_t ATTRIBUTE_FORMATS_COUNT;
extern const struct layout PARAMETER_LAYOUTS[];
extern const size_t PARAMETER_LAYOUTS_COUNT;
extern const struct mechanism_format MECHANISM_FORMATS[];
extern const size_t MECHANISM_FORMATS_COUNT;
/* the code of a parameter that is sent as plain bytes */
extern const unsigned char PARAMETER_BYTES;

#endif
