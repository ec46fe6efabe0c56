#include "methods.h"
#include <string.h>
#include "errors.h"
#include "keys.h"

#define SIGNATURE_BYTES_MAX 512
/* OpenSSL's headers have it since 3.2, and one build serves all versions. */
#define PKCS1_NO_IMPLICIT_REJECT_PADDING 8

typedef int rsa_step(int length, const unsigned char *in, unsigned char *out, RSA *key,
                     int padding);

static const struct abilities *abilities;

/* OpenSSL's own steps, for ordinary keys. */
static rsa_step *software_rsa_sign, *software_rsa_decrypt;
static ECDSA_SIG *(*software_ec_sign)(const unsigned char *, int, const BIGNUM *, const BIGNUM *,
                                      EC_KEY *);

/* References are small numbers, so a file from another cluster can name an unrelated key. */
static bool is_right_key(bool is_verified, const struct reference *reference) {
  if (is_verified) return true;
  return FAIL(WRONG_KEY, "the key 0x%016llx does not match the file; is it from another cluster?",
              reference_number(reference));
}

/* OpenSSL adds and removes the padding of PSS and OAEP itself. */
static int use_rsa_key(struct key_use *use, RSA *key, int padding) {
  if (padding != RSA_PKCS1_PADDING && padding != RSA_NO_PADDING) {
    (void)FAIL(NOT_SUPPORTED, "RSA padding mode %d", padding);
    return -1;
  }
  use->mechanism = padding == RSA_NO_PADDING ? CKM_RSA_X_509 : CKM_RSA_PKCS;
  use->output_max = (size_t)RSA_size(key);
  return key_use(use);
}

static int rsa_sign(int length, const unsigned char *in, unsigned char *out, RSA *key,
                    int padding) {
  unsigned char signature[SIGNATURE_BYTES_MAX], recovered[SIGNATURE_BYTES_MAX];
  struct key_use use = {.input = in, .input_bytes = (size_t)length, .output = signature};
  if (!reference_read(RSA_get0_d(key), &use.reference)) {
    return software_rsa_sign(length, in, out, key, padding);
  }
  if (!is_right_key(RSA_size(key) <= SIGNATURE_BYTES_MAX, &use.reference)) return -1;
  int size = use_rsa_key(&use, key, padding);
  if (size < 0) return -1;
  ERR_set_mark();
  bool is_verified = RSA_public_decrypt(size, signature, recovered, key, padding) == length &&
                     memcmp(recovered, in, (size_t)length) == 0;
  ERR_pop_to_mark();
  if (!is_right_key(is_verified, &use.reference)) return -1;
  memcpy(out, signature, (size_t)size);
  return size;
}

static int rsa_decrypt(int length, const unsigned char *in, unsigned char *out, RSA *key,
                       int padding) {
  struct key_use use = {
      .is_decryption = true, .input = in, .input_bytes = (size_t)length, .output = out};
  if (!reference_read(RSA_get0_d(key), &use.reference)) {
    return software_rsa_decrypt(length, in, out, key, padding);
  }
  /* the HSM reports bad padding in either case */
  if (padding == PKCS1_NO_IMPLICIT_REJECT_PADDING) padding = RSA_PKCS1_PADDING;
  if (abilities->decrypts) return use_rsa_key(&use, key, padding);
  (void)FAIL(NOT_SUPPORTED, "the engine only signs; in TLS, choose a cipher suite with ECDHE");
  return -1;
}

/* The result is what a reference file holds: the primes and what follows from them are 0. */
static int rsa_generate(RSA *key, int bits, int primes, BIGNUM *exponent, BN_GENCB *progress) {
  (void)progress;
  if (primes != 2) return FAIL(NOT_SUPPORTED, "the engine generates RSA keys with two primes");
  struct reference reference;
  BIGNUM *modulus = key_generate_rsa(bits, exponent, &reference);
  return modulus != NULL &&
         RSA_set0_key(key, modulus, BN_dup(exponent), reference_write(&reference)) &&
         RSA_set0_factors(key, BN_new(), BN_new()) &&
         RSA_set0_crt_params(key, BN_new(), BN_new(), BN_new());
}

static bool has_supported_curve(const EC_KEY *key) {
  int curve = EC_GROUP_get_curve_name(EC_KEY_get0_group(key));
  for (size_t at = 0; at < sizeof abilities->curves / sizeof *abilities->curves; at++) {
    if (abilities->curves[at] == curve) return true;
  }
  return FAIL(NOT_SUPPORTED, "the curve must be %s", abilities->curve_names);
}

static ECDSA_SIG *ec_sign(const unsigned char *digest, int length, const BIGNUM *k_inverse,
                          const BIGNUM *r, EC_KEY *key) {
  unsigned char pair[SIGNATURE_BYTES_MAX];
  struct key_use use = {.mechanism = CKM_ECDSA,
                        .input = digest,
                        .input_bytes = (size_t)length,
                        .output = pair,
                        .output_max = sizeof pair};
  if (!reference_read(EC_KEY_get0_private_key(key), &use.reference)) {
    return software_ec_sign(digest, length, k_inverse, r, key);
  }
  int half = has_supported_curve(key) ? key_use(&use) / 2 : 0;
  ECDSA_SIG *signature = half > 0 ? ECDSA_SIG_new() : NULL;
  if (signature == NULL) return NULL;
  ECDSA_SIG_set0(signature, BN_bin2bn(pair, half, NULL), BN_bin2bn(pair + half, half, NULL));
  ERR_set_mark();
  bool is_verified = ECDSA_do_verify(digest, length, signature, key) == 1;
  ERR_pop_to_mark();
  if (is_right_key(is_verified, &use.reference)) return signature;
  ECDSA_SIG_free(signature);
  return NULL;
}

static int (*software_ec_agree)(unsigned char **, size_t *, const EC_POINT *, const EC_KEY *);

/* Without this, OpenSSL would derive a wrong secret from the reference. */
static int ec_agree(unsigned char **secret, size_t *length, const EC_POINT *peer,
                    const EC_KEY *key) {
  struct reference unused;
  if (reference_read(EC_KEY_get0_private_key(key), &unused)) {
    return FAIL(NOT_SUPPORTED, "ECDH with a key in the HSM");
  }
  return software_ec_agree(secret, length, peer, key);
}

void methods_redirect(RSA_METHOD *rsa, EC_KEY_METHOD *ec, const struct abilities *chosen) {
  abilities = chosen;
  software_rsa_sign = RSA_meth_get_priv_enc(rsa);
  software_rsa_decrypt = RSA_meth_get_priv_dec(rsa);
  RSA_meth_set_priv_enc(rsa, rsa_sign);
  RSA_meth_set_priv_dec(rsa, rsa_decrypt);
  if (abilities->generates_rsa_keys) RSA_meth_set_multi_prime_keygen(rsa, rsa_generate);

  int (*encode)(int, const unsigned char *, int, unsigned char *, unsigned *, const BIGNUM *,
                const BIGNUM *, EC_KEY *);
  int (*set_up)(EC_KEY *, BN_CTX *, BIGNUM **, BIGNUM **);
  EC_KEY_METHOD_get_sign(ec, &encode, &set_up, &software_ec_sign);
  EC_KEY_METHOD_set_sign(ec, encode, set_up, ec_sign);
  EC_KEY_METHOD_get_compute_key(ec, &software_ec_agree);
  EC_KEY_METHOD_set_compute_key(ec, ec_agree);
  reference_shorten_on_load(ec);
}
