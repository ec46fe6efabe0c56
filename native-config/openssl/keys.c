#include "keys.h"
#include <openssl/rand.h>
#include <string.h>
#include "errors.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define MODULUS_BYTES_MAX 512

/* A search takes three calls, so each thread remembers the handles of a few keys. */
static _Thread_local struct known_key {
  struct reference reference;
  CK_OBJECT_HANDLE handle;
} known[16];

/* Sets `handle` to 0 if no private key has this attribute. */
static CK_RV find_private_key(CK_SESSION_HANDLE session, CK_ATTRIBUTE attribute,
                              CK_OBJECT_HANDLE *handle) {
  CK_ULONG class = CKO_PRIVATE_KEY, count = 0;
  CK_ATTRIBUTE wanted[] = {{CKA_CLASS, &class, sizeof class}, attribute};
  CK_RV rv = p11->C_FindObjectsInit(session, wanted, COUNT(wanted));
  if (rv == CKR_OK) rv = p11->C_FindObjects(session, handle, 1, &count);
  if (rv == CKR_OK) rv = p11->C_FindObjectsFinal(session);
  if (count == 0) *handle = 0;
  return rv;
}

static CK_RV search(CK_SESSION_HANDLE session, struct known_key *key) {
  CK_ATTRIBUTE reference = {CKA_KEY_REFERENCE, key->reference.bytes, REFERENCE_BYTES};
  CK_RV rv = find_private_key(session, reference, &key->handle);
  /* private keys are also invisible after the login was lost, which a retry repairs */
  return rv == CKR_OK && key->handle == 0 ? CKR_KEY_HANDLE_INVALID : rv;
}

static bool succeeds(CK_RV rv) {
  if (rv == CKR_OK || rv == REPORTED) return rv == CKR_OK;
  if (rv == CKR_DEVICE_ERROR || rv == CKR_DEVICE_REMOVED || rv == CKR_TOKEN_NOT_PRESENT) {
    return FAIL(CANNOT_CONNECT, "no HSM answered; the component's log has the cause");
  }
  return FAIL(OPERATION_FAILED, "PKCS #11 error 0x%lx; keyspan pkcs11 trace shows why", rv);
}

struct use_task {
  const struct key_use *use;
  CK_ULONG output_bytes;
};

static CK_RV run_use(CK_SESSION_HANDLE session, bool is_retry, void *argument) {
  struct use_task *task = argument;
  const struct key_use *use = task->use;
  struct known_key *key = &known[reference_number(&use->reference) % COUNT(known)];
  CK_RV rv = CKR_OK;
  if (is_retry || key->handle == 0 || memcmp(&key->reference, &use->reference, REFERENCE_BYTES)) {
    *key = (struct known_key){.reference = use->reference};
    rv = search(session, key);
  }
  if (rv != CKR_OK) return rv;
  CK_MECHANISM mechanism = {.mechanism = use->mechanism};
  rv =
      (use->is_decryption ? p11->C_DecryptInit : p11->C_SignInit)(session, &mechanism, key->handle);
  if (rv != CKR_OK) return rv;
  task->output_bytes = use->output_max;
  return (use->is_decryption ? p11->C_Decrypt : p11->C_Sign)(
      session, (CK_BYTE_PTR)use->input, use->input_bytes, use->output, &task->output_bytes);
}

int key_use(const struct key_use *use) {
  struct use_task task = {.use = use};
  CK_RV rv = cluster_run(run_use, &task);
  unsigned long long number = reference_number(&use->reference);
  if (rv == CKR_KEY_HANDLE_INVALID || rv == CKR_OBJECT_HANDLE_INVALID) {
    (void)FAIL(KEY_NOT_FOUND, "the user of CLOUDHSM_PIN has no private key 0x%016llx", number);
  } else if (rv == CKR_KEY_FUNCTION_NOT_PERMITTED) {
    (void)FAIL(OPERATION_FAILED, "the key 0x%016llx needs the attribute %s=true", number,
               use->is_decryption ? "decrypt" : "sign");
  } else if (succeeds(rv)) {
    return (int)task.output_bytes;
  }
  return -1;
}

struct generation {
  CK_ULONG bits, exponent_bytes;
  unsigned char exponent[MODULUS_BYTES_MAX], modulus[MODULUS_BYTES_MAX];
  /* random, so that a retry finds a key whose reply was lost */
  unsigned char id[16];
  /* the cluster may still be working on an earlier attempt */
  bool was_unanswered;
  struct reference *reference;
};

static CK_RV run_generation(CK_SESSION_HANDLE session, bool is_retry, void *argument) {
  (void)is_retry;
  struct generation *task = argument;
  CK_BBOOL yes = CK_TRUE;
  CK_MECHANISM mechanism = {.mechanism = CKM_RSA_X9_31_KEY_PAIR_GEN};
  CK_ATTRIBUTE public[] = {
      {CKA_TOKEN, &yes, sizeof yes},
      {CKA_VERIFY, &yes, sizeof yes},
      {CKA_MODULUS_BITS, &task->bits, sizeof task->bits},
      {CKA_PUBLIC_EXPONENT, task->exponent, task->exponent_bytes},
  };
  CK_ATTRIBUTE id = {CKA_ID, task->id, sizeof task->id};
  CK_ATTRIBUTE private[] = {{CKA_TOKEN, &yes, sizeof yes}, {CKA_SIGN, &yes, sizeof yes}, id};
  CK_ATTRIBUTE results[] = {
      {CKA_MODULUS, task->modulus, task->bits / 8},
      {CKA_KEY_REFERENCE, task->reference->bytes, REFERENCE_BYTES},
  };
  CK_OBJECT_HANDLE public_key, private_key;
  /* in a first attempt, this finds a dead connection while a retry is still safe */
  CK_RV rv = find_private_key(session, id, &private_key);
  if (rv == CKR_OK && private_key == 0) {
    if (task->was_unanswered) return CKR_DEVICE_ERROR;
    rv = p11->C_GenerateKeyPair(session, &mechanism, public, COUNT(public), private, COUNT(private),
                                &public_key, &private_key);
    task->was_unanswered = rv == CKR_DEVICE_ERROR;
  }
  if (rv != CKR_OK) return rv;
  return p11->C_GetAttributeValue(session, private_key, results, COUNT(results));
}

BIGNUM *key_generate_rsa(int bits, const BIGNUM *exponent, struct reference *private_key) {
  if ((bits != 2048 && bits != 3072 && bits != 4096) || BN_num_bits(exponent) >= bits) {
    (void)FAIL(NOT_SUPPORTED, "the engine generates RSA keys of 2048, 3072 or 4096 bits");
    return NULL;
  }
  struct generation task = {.bits = (CK_ULONG)bits, .reference = private_key};
  task.exponent_bytes = (CK_ULONG)BN_bn2bin(exponent, task.exponent);
  if (RAND_bytes(task.id, sizeof task.id) != 1) return NULL;
  if (!succeeds(cluster_run(run_generation, &task))) return NULL;
  return BN_bin2bn(task.modulus, bits / 8, NULL);
}
