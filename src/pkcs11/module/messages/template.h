/* Encodes and decodes lists of attributes. */
#ifndef TEMPLATE_H
#define TEMPLATE_H
#include "bytes.h"
#include "pkcs11.h"

/* Writes attributes with their values. Returns an error if they are invalid. */
CK_RV put_template(struct buffer *to, const CK_ATTRIBUTE *attributes, CK_ULONG count,
                   bool is_search);

/*
 * Writes the types and buffer sizes of attributes to be read. Adds the largest possible result to
 * `capacity`.
 */
CK_RV put_capacities(struct buffer *to, const CK_ATTRIBUTE *attributes, CK_ULONG count,
                     size_t *capacity);

/*
 * Fills in the requested attributes. Returns CKR_OK or CKR_BUFFER_TOO_SMALL. Sets `from->is_bad` if
 * the reply has other attributes, or values that do not fit.
 */
CK_RV get_template(struct reader *from, CK_ATTRIBUTE *attributes, CK_ULONG count);

/* Writes what C_GetAttributeValue has returned: values, or only lengths. */
bool put_filled(struct buffer *to, const CK_ATTRIBUTE *attributes, CK_ULONG count);

#endif
