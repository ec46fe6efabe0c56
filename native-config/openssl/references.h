/*
 * The private number of a reference file, as src/cloudhsm-client/cli/files/reference-pem.ts writes
 * it: a marker and the key's reference. The long form adds padding, so that OpenSSL cannot use it.
 */
#ifndef REFERENCES_H
#define REFERENCES_H
#include <openssl/ec.h>
#include <stdbool.h>

#define REFERENCE_BYTES 8

struct reference {
  unsigned char bytes[REFERENCE_BYTES];
};

/* Returns false for the number of an ordinary key, and for NULL. */
bool reference_read(const BIGNUM *private_number, struct reference *reference);

/* Returns the private number in the short form, or NULL. */
BIGNUM *reference_write(const struct reference *reference);

/* The reference as cloudhsm-cli shows it. */
unsigned long long reference_number(const struct reference *reference);

/* Makes the keys that get this method change from the long form to the short one on loading. */
void reference_shorten_on_load(EC_KEY_METHOD *method);

#endif
