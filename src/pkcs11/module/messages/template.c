#include "template.h"
#include <string.h>
#include "tables.h"

/*
 * The most bytes that an attribute needs besides its value: type, validity, length and an empty
 * value.
 */
#define ATTRIBUTE_HEAD 32

/* The nesting depth, and how many more attributes a list may have. */
struct budget {
  CK_ULONG left;
  unsigned depth;
  /* SoftHSM2 takes any byte but 0 for true, except in a search, where only 1 is */
  bool is_one_true;
};

static enum attribute_kind find_kind(CK_ATTRIBUTE_TYPE type) {
  size_t low = 0, high = ATTRIBUTE_FORMATS_COUNT;
  while (low < high) {
    size_t middle = (low + high) / 2;
    if (ATTRIBUTE_FORMATS[middle].type == type) return ATTRIBUTE_FORMATS[middle].kind;
    if (ATTRIBUTE_FORMATS[middle].type < type) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return ATTRIBUTE_BYTES;
}

static bool spend(struct budget *budget, CK_ULONG count) {
  if (count > budget->left || budget->depth >= TEMPLATE_DEPTH_MAX) return false;
  budget->left -= count;
  return true;
}

static CK_RV put_attributes(struct buffer *to, const CK_ATTRIBUTE *all, CK_ULONG count,
                            struct budget *budget);

static CK_RV put_mechanisms(struct buffer *to, const CK_ATTRIBUTE *attribute) {
  CK_ULONG count = attribute->ulValueLen / sizeof(CK_MECHANISM_TYPE);
  bool is_ragged = attribute->ulValueLen % sizeof(CK_MECHANISM_TYPE) != 0;
  if ((is_ragged && !to->keeps_mistakes) || count > MECHANISMS_MAX) {
    return CKR_ATTRIBUTE_VALUE_INVALID;
  }
  put_u32(to, (uint32_t)count);
  const unsigned char *at = attribute->pValue;
  for (CK_ULONG i = 0; i < count; i++) {
    CK_MECHANISM_TYPE type;
    memcpy(&type, at + i * sizeof type, sizeof type);
    put_ulong(to, type);
  }
  return CKR_OK;
}

static CK_RV put_nested(struct buffer *to, const CK_ATTRIBUTE *attribute, struct budget *budget) {
  bool is_ragged = attribute->ulValueLen % sizeof(CK_ATTRIBUTE) != 0;
  if (is_ragged && !to->keeps_mistakes) return CKR_ATTRIBUTE_VALUE_INVALID;
  budget->depth++;
  CK_RV rv =
      put_attributes(to, attribute->pValue, attribute->ulValueLen / sizeof(CK_ATTRIBUTE), budget);
  budget->depth--;
  return rv;
}

/* The value of a key or object, and the private numbers of RSA. */
static bool is_secret(CK_ATTRIBUTE_TYPE type) {
  return type == CKA_VALUE || (type >= CKA_PRIVATE_EXPONENT && type <= CKA_COEFFICIENT);
}

static CK_RV put_value(struct buffer *to, const CK_ATTRIBUTE *attribute, struct budget *budget) {
  CK_ULONG length = attribute->ulValueLen;
  CK_ULONG number = 0;
  if (to->hides_secrets && is_secret(attribute->type)) length = 0;
  if (!may_read(to, attribute->pValue, length)) return CKR_ATTRIBUTE_VALUE_INVALID;
  switch (find_kind(attribute->type)) {
    case ATTRIBUTE_BYTE:
      if (length > 1 && !to->keeps_mistakes) return CKR_ATTRIBUTE_VALUE_INVALID;
      if (length != 0) number = *(const CK_BBOOL *)attribute->pValue;
      put_u8(to, budget->is_one_true ? number == 1 : number != 0);
      return CKR_OK;
    case ATTRIBUTE_ULONG:
      if (length == sizeof number) memcpy(&number, attribute->pValue, sizeof number);
      else if (length != 0 && !to->keeps_mistakes) return CKR_ATTRIBUTE_VALUE_INVALID;
      put_ulong(to, number);
      return CKR_OK;
    case ATTRIBUTE_MECHANISMS:
      return put_mechanisms(to, attribute);
    case ATTRIBUTE_TEMPLATES:
      return put_nested(to, attribute, budget);
    case ATTRIBUTE_BYTES:
    case ATTRIBUTE_DATE:
      break;
  }
  put_array(to, attribute->pValue, length);
  return CKR_OK;
}

static CK_RV put_attributes(struct buffer *to, const CK_ATTRIBUTE *all, CK_ULONG count,
                            struct budget *budget) {
  if (!spend(budget, count)) return CKR_TEMPLATE_INCONSISTENT;
  if (!may_read(to, all, count * sizeof *all)) return CKR_ARGUMENTS_BAD;
  put_u32(to, (uint32_t)count);
  for (const CK_ATTRIBUTE *one = all; one < all + count; one++) {
    if (one->type > UINT32_MAX) return CKR_ATTRIBUTE_TYPE_INVALID;
    put_u32(to, (uint32_t)one->type);
    if (one->ulValueLen == CK_UNAVAILABLE_INFORMATION) {
      put_u8(to, 0);
      continue;
    }
    if (one->ulValueLen > BODY_MAX || (one->pValue == NULL && one->ulValueLen > 0)) {
      return CKR_ATTRIBUTE_VALUE_INVALID;
    }
    put_u8(to, 1);
    put_u32(to, (uint32_t)one->ulValueLen);
    CK_RV rv = put_value(to, one, budget);
    if (rv != CKR_OK) return rv;
  }
  return CKR_OK;
}

CK_RV put_template(struct buffer *to, const CK_ATTRIBUTE *attributes, CK_ULONG count,
                   bool is_search) {
  struct budget budget = {ATTRIBUTES_MAX, 0, is_search && to->keeps_mistakes};
  return put_attributes(to, attributes, count, &budget);
}

bool put_filled(struct buffer *to, const CK_ATTRIBUTE *attributes, CK_ULONG count) {
  put_u32(to, (uint32_t)count);
  for (const CK_ATTRIBUTE *one = attributes; one < attributes + count; one++) {
    /* the attributes of a nested template may lack buffers */
    bool has_value = one->pValue != NULL && find_kind(one->type) != ATTRIBUTE_TEMPLATES &&
                     one->ulValueLen != CK_UNAVAILABLE_INFORMATION;
    put_u8(to, has_value);
    if (has_value && put_template(to, one, 1, false) != CKR_OK) return false;
    if (has_value) continue;
    put_u32(to, (uint32_t)one->type);
    put_ulong(to, one->ulValueLen);
  }
  return true;
}

/*
 * The capacity of an attribute's buffer: 0 without a buffer, and never more than a reply can hold.
 */
static uint32_t get_capacity(const CK_ATTRIBUTE *attribute) {
  if (attribute->pValue == NULL || attribute->ulValueLen == CK_UNAVAILABLE_INFORMATION) return 0;
  return attribute->ulValueLen > BODY_MAX ? BODY_MAX : (uint32_t)attribute->ulValueLen;
}

static CK_RV put_capacities_within(struct buffer *to, const CK_ATTRIBUTE *all, CK_ULONG count,
                                   struct budget *budget, size_t *capacity) {
  if (!spend(budget, count)) return CKR_TEMPLATE_INCONSISTENT;
  if (budget->depth > 0 && !may_read(to, all, count * sizeof *all)) return CKR_ARGUMENTS_BAD;
  put_u32(to, (uint32_t)count);
  for (const CK_ATTRIBUTE *one = all; one < all + count; one++) {
    uint32_t own = get_capacity(one);
    put_u32(to, (uint32_t)one->type);
    put_u32(to, own);
    *capacity += ATTRIBUTE_HEAD + own;
    if (own == 0 || find_kind(one->type) != ATTRIBUTE_TEMPLATES) continue;
    budget->depth++;
    CK_RV rv = put_capacities_within(to, one->pValue, own / sizeof(CK_ATTRIBUTE), budget, capacity);
    budget->depth--;
    if (rv != CKR_OK) return rv;
  }
  return CKR_OK;
}

CK_RV put_capacities(struct buffer *to, const CK_ATTRIBUTE *attributes, CK_ULONG count,
                     size_t *capacity) {
  struct budget budget = {ATTRIBUTES_MAX, 0, false};
  for (CK_ULONG i = 0; i < count && count <= ATTRIBUTES_MAX; i++) {
    if (attributes[i].type > UINT32_MAX) return CKR_ATTRIBUTE_TYPE_INVALID;
  }
  return put_capacities_within(to, attributes, count, &budget, capacity);
}

static void get_attributes(struct reader *from, CK_ATTRIBUTE *all, CK_ULONG count, unsigned depth);

/*
 * Copies a value into the attribute's buffer. Without a buffer, the application only wanted the
 * length.
 */
static void fill(struct reader *from, const CK_ATTRIBUTE *into, const void *value, size_t length) {
  if (get_capacity(into) == 0 || value == NULL) return;
  if (length > into->ulValueLen) {
    from->is_bad = true;
    return;
  }
  memcpy(into->pValue, value, length);
}

static void get_mechanisms(struct reader *from, const CK_ATTRIBUTE *into) {
  CK_ULONG count = get_u32(from);
  unsigned char *at = into->pValue;
  for (CK_ULONG i = 0; i < count && !from->is_bad; i++) {
    CK_MECHANISM_TYPE type = get_ulong(from);
    if ((i + 1) * sizeof type > get_capacity(into)) {
      from->is_bad = true;
      return;
    }
    memcpy(at + i * sizeof type, &type, sizeof type);
  }
}

static void get_nested(struct reader *from, const CK_ATTRIBUTE *into, unsigned depth) {
  CK_ULONG count = get_u32(from);
  if (count == 0) return;
  if (depth >= TEMPLATE_DEPTH_MAX || count > get_capacity(into) / sizeof(CK_ATTRIBUTE)) {
    from->is_bad = true;
    return;
  }
  get_attributes(from, into->pValue, count, depth + 1);
}

static void get_value(struct reader *from, const CK_ATTRIBUTE *into, size_t length,
                      unsigned depth) {
  CK_BBOOL flag;
  CK_ULONG number;
  size_t count;
  const unsigned char *bytes;
  switch (find_kind(into->type)) {
    case ATTRIBUTE_BYTE:
      flag = get_u8(from);
      fill(from, into, &flag, sizeof flag);
      return;
    case ATTRIBUTE_ULONG:
      number = get_ulong(from);
      fill(from, into, &number, sizeof number);
      return;
    case ATTRIBUTE_MECHANISMS:
      get_mechanisms(from, into);
      return;
    case ATTRIBUTE_TEMPLATES:
      get_nested(from, into, depth);
      return;
    case ATTRIBUTE_BYTES:
    case ATTRIBUTE_DATE:
      break;
  }
  bytes = get_array(from, &count);
  if (bytes != NULL && count != length) from->is_bad = true;
  if (!from->is_bad) fill(from, into, bytes, count);
}

/* Reads attributes. In a nested template, their types come from the token. */
static void get_attributes(struct reader *from, CK_ATTRIBUTE *all, CK_ULONG count, unsigned depth) {
  for (CK_ATTRIBUTE *one = all; one < all + count && !from->is_bad; one++) {
    uint32_t type = get_u32(from);
    if (depth > 0) {
      one->type = type;
    } else if (one->type != type) {
      from->is_bad = true;
      return;
    }
    if (get_u8(from) == 0) {
      one->ulValueLen = CK_UNAVAILABLE_INFORMATION;
      continue;
    }
    size_t length = get_u32(from);
    /* the application trusts this length, so it must not exceed the buffer */
    if (get_capacity(one) != 0 && length > one->ulValueLen) from->is_bad = true;
    get_value(from, one, length, depth);
    if (!from->is_bad) one->ulValueLen = length;
  }
}

CK_RV get_template(struct reader *from, CK_ATTRIBUTE *attributes, CK_ULONG count) {
  CK_RV rv = CKR_OK;
  if (get_u32(from) != count) from->is_bad = true;
  for (CK_ULONG i = 0; i < count && !from->is_bad; i++) {
    CK_ATTRIBUTE *one = attributes + i;
    bool is_empty = one->pValue != NULL && one->ulValueLen == 0;
    get_attributes(from, one, 1, 0);
    /* the daemon cannot tell a missing buffer from an empty one */
    bool has_length = one->ulValueLen != 0 && one->ulValueLen != CK_UNAVAILABLE_INFORMATION;
    if (!is_empty || !has_length) continue;
    one->ulValueLen = CK_UNAVAILABLE_INFORMATION;
    rv = CKR_BUFFER_TOO_SMALL;
  }
  return rv;
}
