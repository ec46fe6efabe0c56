/* The row types of the tables in tables.c, which are generated from the protocol's definitions. */
#ifndef FORMS_H
#define FORMS_H
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include "parameters.h"

#define TEXTS_MAX 5

/* A call's signatures: sequences of the protocol's tokens. */
struct call_form {
  const char *request, *reply;
  unsigned char text_sizes[TEXTS_MAX];
  bool in_session;
};

enum attribute_kind {
  ATTRIBUTE_BYTE,
  ATTRIBUTE_ULONG,
  ATTRIBUTE_BYTES,
  ATTRIBUTE_DATE,
  ATTRIBUTE_MECHANISMS,
  ATTRIBUTE_TEMPLATES
};

struct attribute_form {
  CK_ATTRIBUTE_TYPE type;
  enum attribute_kind kind;
};

enum member_form {
  MEMBER_ULONG,
  MEMBER_FLAG,
  /* a pointer at `at`, the length at `more` */
  MEMBER_BYTES,
  /* like MEMBER_BYTES, but the HSM may choose the value if it is absent or zero */
  MEMBER_RETURNED,
  /* `more` bytes within the struct */
  MEMBER_INLINE,
  /* the whole parameter */
  MEMBER_WHOLE,
  /* a number from 1 to `more` */
  MEMBER_CHOICE,
  /* a pointer to `of` */
  MEMBER_STRUCT,
  /* a pointer to `more` CK_PRF_DATA_PARAM, whose values are one of `of` */
  MEMBER_LIST,
  /*
   * like MEMBER_LIST, with each of `of` exactly once; sent in their order, with a zero byte after
   * the second
   */
  MEMBER_LABELLED,
  /* a field that this struct lacks */
  MEMBER_NO_ULONG,
  MEMBER_NO_FLAG,
  /* not sent, and must be 0 */
  MEMBER_ZERO
};

struct layout;

struct member {
  enum member_form form;
  unsigned short at, more;
  const struct layout *of;
};

/* A struct, and how its members are encoded. */
struct layout {
  /* for a list item: its type */
  CK_ULONG number;
  /* 0 for bytes of any length */
  size_t size;
  unsigned char code, count;
  const struct member *members;
};

struct mechanism_form {
  CK_MECHANISM_TYPE type;
  unsigned char code;
};

extern const struct call_form CALL_FORMS[];
extern const struct attribute_form ATTRIBUTE_FORMS[];
extern const size_t ATTRIBUTE_FORMS_COUNT;
extern const struct layout PARAMETER_LAYOUTS[];
extern const size_t PARAMETER_LAYOUTS_COUNT;
extern const struct mechanism_form MECHANISM_FORMS[];
extern const size_t MECHANISM_FORMS_COUNT;
/* the code of a parameter that is sent as plain bytes */
extern const unsigned char PARAMETER_BYTES;

#endif
