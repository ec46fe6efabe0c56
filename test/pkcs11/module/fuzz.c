/*
 * Makes calls with NULL buffers and huge counts and lengths, against a fake daemon that sends bogus
 * replies. Prints the number of replies, of successful calls, of calls that lost the connection,
 * and of replies that came from a fake HSM. Buffers have exactly the length that is passed, so a
 * sanitizer detects any overrun.
 * Usage: fuzz MODULE SOCKET CALLS SEED
 */
#define _GNU_SOURCE
#include "driver.h"
#include <pthread.h>
#include "liar.h"

#define THINGS_MAX 4096
#define THREADS 3

static _Thread_local struct dice dice;
static _Thread_local void *things[THINGS_MAX];
static _Thread_local unsigned count;

/* Allocates memory that is freed after the current call. */
static void *make(size_t size) {
  void *made = calloc(1, size);
  if (count == THINGS_MAX) abort();
  return things[count++] = made;
}

static const CK_ULONG HUGE[] = {1UL << 25, 1UL << 32, 1UL << 40, ~0UL >> 1, ~0UL - 1, ~0UL};

/* Returns input bytes: valid, NULL, or with an impossibly large length. */
static void *data(CK_ULONG *length) {
  *length = roll(&dice, 100);
  unsigned char *bytes = make(*length);
  for (CK_ULONG i = 0; i < *length; i++) bytes[i] = (unsigned char)roll(&dice, 256);
  uint32_t choice = roll(&dice, 16);
  if (choice < 2) *length = HUGE[roll(&dice, 6)];
  if (choice == 2) *length = 0;
  return choice == 1 || choice == 3 ? NULL : bytes;
}

/* Returns an output buffer. The pointer to its length may be NULL. */
static void *output_buffer(CK_ULONG_PTR *length) {
  CK_ULONG size = roll(&dice, 100);
  *length = roll(&dice, 32) == 0 ? NULL : make(sizeof **length);
  if (*length != NULL) **length = size;
  return roll(&dice, 6) == 0 ? NULL : make(size);
}

static CK_ATTRIBUTE *template(CK_ULONG *length, bool is_filled, int depth) {
  static const CK_ATTRIBUTE_TYPE TYPES[] = {
      0,     1,          3,          0x11,       0x100, 0x103,           0x161,
      0x162, 0x40000211, 0x40000600, 0x80000001, 0x110, CKA_ENCAPSULATE, CKA_DECAPSULATE_TEMPLATE};
  CK_ULONG size = roll(&dice, 5);
  CK_ATTRIBUTE *all = make(size * sizeof *all);
  for (CK_ULONG i = 0; i < size; i++) {
    CK_ATTRIBUTE *one = all + i;
    one->type = roll(&dice, 20) == 0 ? HUGE[roll(&dice, 6)] : TYPES[roll(&dice, 14)];
    bool is_number = one->type == 0 || one->type == 0x100 || one->type == 0x161;
    bool is_nested = one->type == 0x40000211 || one->type == CKA_DECAPSULATE_TEMPLATE;
    if (is_nested && depth < 10) {
      one->pValue = template(&one->ulValueLen, is_filled, depth + 1);
      if (one->ulValueLen < 100) one->ulValueLen *= sizeof *one;
    } else if (is_filled || is_number) {
      one->ulValueLen = is_number ? 8 : roll(&dice, 60);
      one->pValue = roll(&dice, 4) == 0 ? NULL : make(one->ulValueLen);
    } else {
      one->pValue = data(&one->ulValueLen);
    }
  }
  *length = size;
  if (roll(&dice, 20) == 0) *length = HUGE[roll(&dice, 6)];
  return roll(&dice, 20) == 0 ? NULL : all;
}

static void *parameter(const struct layout *layout, CK_ULONG *length);

static void fill_field(unsigned char *base, const struct field *field) {
  CK_ULONG length = roll(&dice, 4);
  void *pointer = NULL;
  CK_PRF_DATA_PARAM *items;
  bool is_labelled = field->format == FIELD_LABELLED && roll(&dice, 4) != 0;
  if (is_labelled) length = 4;
  switch (field->format) {
    case FIELD_ULONG:
    case FIELD_CHOICE:
      memcpy(base + field->at, &length, sizeof length);
      return;
    case FIELD_BYTES:
    case FIELD_RETURNED:
      pointer = data(&length);
      break;
    case FIELD_STRUCT:
      if (roll(&dice, 8) != 0) pointer = parameter(field->of, &length);
      memcpy(base + field->at, &pointer, sizeof pointer);
      return;
    case FIELD_LIST:
    case FIELD_LABELLED:
      pointer = items = make(length * sizeof *items);
      for (CK_ULONG i = 0; i < length; i++) {
        const struct layout *kind = field->of + (is_labelled ? i : roll(&dice, 3));
        items[i].type = kind->number;
        items[i].pValue =
            kind->size == 0 ? data(&items[i].ulValueLen) : parameter(kind, &items[i].ulValueLen);
      }
      if (roll(&dice, 8) == 0) length = HUGE[roll(&dice, 6)];
      break;
    default:
      return;
  }
  memcpy(base + field->at, &pointer, sizeof pointer);
  memcpy(base + field->more, &length, sizeof length);
}

static void *parameter(const struct layout *layout, CK_ULONG *length) {
  if (layout->size == 0) return data(length);
  unsigned char *base = make(layout->size);
  for (unsigned i = 0; i < layout->count; i++) fill_field(base, layout->fields + i);
  *length = layout->size;
  return base;
}

static CK_MECHANISM *mechanism(void) {
  if (roll(&dice, 20) == 0) return NULL;
  CK_MECHANISM *made = make(sizeof *made);
  uint32_t formats = (uint32_t)MECHANISM_FORMATS_COUNT;
  const struct mechanism_format *format = MECHANISM_FORMATS + roll(&dice, formats);
  made->mechanism = roll(&dice, 3) == 0 ? CKR_OK + roll(&dice, 4) : format->type;
  const struct layout *layout = PARAMETER_LAYOUTS;
  while (layout->code != format->code) layout++;
  if (made->mechanism == format->type && roll(&dice, 8) != 0) {
    made->pParameter = parameter(layout, &made->ulParameterLen);
  }
  if (roll(&dice, 20) == 0) made->ulParameterLen = HUGE[roll(&dice, 6)];
  return made;
}

static _Thread_local CK_SESSION_HANDLE session;
static _Thread_local unsigned long right, broken;

/* Repeats an operation, so that the module eventually sends it directly to an HSM. */
static CK_RV repeat(CK_FUNCTION_LIST_3_2 *p11, CK_BYTE *data, CK_ULONG length) {
  CK_MECHANISM how = {CKM_ECDSA, NULL, 0};
  CK_RV rv = CKR_OK;
  for (int i = 0; i < 8; i++) {
    CK_ULONG size = roll(&dice, 100);
    p11->C_SignInit(session, &how, 1);
    rv = p11->C_Sign(session, data, length, make(size), &size);
  }
  return rv;
}

/* Makes one random call, with every argument that it may need. */
static CK_RV one_call(CK_FUNCTION_LIST_3_2 *p11) {
  CK_ULONG a, b, t, u;
  CK_ULONG_PTR out;
  void *first = data(&a), *second = data(&b), *into = output_buffer(&out);
  CK_ATTRIBUTE *given = template(&t, false, 0), *other = template(&u, true, 0);
  CK_MECHANISM *how = mechanism();
  CK_ULONG *made = roll(&dice, 20) == 0 ? NULL : make(sizeof *made);
  CK_ULONG key = roll(&dice, 3), slots = roll(&dice, 9);
  CK_SESSION_HANDLE s = roll(&dice, 50) == 0 ? HUGE[roll(&dice, 6)] : session;
  switch (roll(&dice, 57)) {
    case 0:
      return p11->C_GetSlotList(1, make(slots * 8), &slots);
    case 1:
      return p11->C_GetSlotInfo(key, make(sizeof(CK_SLOT_INFO)));
    case 2:
      return p11->C_GetTokenInfo(key, make(sizeof(CK_TOKEN_INFO)));
    case 3:
      return p11->C_GetMechanismList(key, make(slots * 8), &slots);
    case 4:
      return p11->C_GetMechanismInfo(key, 1, make(sizeof(CK_MECHANISM_INFO)));
    case 5:
      return p11->C_InitToken(key, first, a, make(32));
    case 6:
      return p11->C_InitPIN(s, first, a);
    case 7:
      return p11->C_SetPIN(s, first, a, second, b);
    case 8:
      return roll(&dice, 8) == 0 ? p11->C_CloseSession(s) : CKR_OK;
    case 9:
      return p11->C_GetSessionInfo(s, make(sizeof(CK_SESSION_INFO)));
    case 10:
      return p11->C_GetOperationState(s, into, out);
    case 11:
      return p11->C_SetOperationState(s, first, a, key, key);
    case 12:
      return p11->C_Login(s, key, first, a);
    case 13:
      return p11->C_Logout(s);
    case 14:
      return p11->C_CreateObject(s, given, t, made);
    case 15:
      return p11->C_CopyObject(s, key, given, t, made);
    case 16:
      return p11->C_GetObjectSize(s, key, made);
    case 17:
    case 18:
    case 19:
      return p11->C_GetAttributeValue(s, key, other, u);
    case 20:
      return p11->C_SetAttributeValue(s, key, given, t);
    case 21:
      return p11->C_FindObjectsInit(s, given, t);
    case 22:
      return p11->C_FindObjects(s, make(slots * 8), slots, made);
    case 23:
    case 24:
      return p11->C_EncryptInit(s, how, key);
    case 25:
      return p11->C_Encrypt(s, first, a, into, out);
    case 26:
      return p11->C_EncryptUpdate(s, first, a, into, out);
    case 27:
      return p11->C_EncryptFinal(s, into, out);
    case 28:
      return p11->C_DecryptInit(s, how, key);
    case 29:
      return p11->C_Decrypt(s, first, a, into, out);
    case 30:
      return p11->C_DigestInit(s, how);
    case 31:
      return p11->C_Digest(s, first, a, into, out);
    case 32:
      return p11->C_DigestUpdate(s, first, a);
    case 33:
    case 34:
      return p11->C_SignInit(s, how, key);
    case 35:
    case 36:
      return p11->C_Sign(s, first, a, into, out);
    case 37:
      return p11->C_VerifyInit(s, how, key);
    case 38:
      return p11->C_Verify(s, first, a, second, b);
    case 39:
      return p11->C_GenerateKey(s, how, given, t, made);
    case 40:
      return p11->C_GenerateKeyPair(s, how, given, t, other, u, made, made);
    case 41:
      return p11->C_WrapKey(s, how, key, key, into, out);
    case 42:
      return p11->C_UnwrapKey(s, how, key, first, a, given, t, made);
    case 43:
      return p11->C_DeriveKey(s, how, key, given, t, made);
    case 44:
      return p11->C_SeedRandom(s, first, a);
    case 45:
    case 46:
      return repeat(p11, first, a);
    case 47:
      return p11->C_EncapsulateKey(s, how, key, given, t, into, out, made);
    case 48:
      return p11->C_DecapsulateKey(s, how, key, given, t, first, a, made);
    case 49:
      return p11->C_VerifySignatureInit(s, how, key, first, a);
    case 50:
      return p11->C_VerifySignature(s, first, a);
    case 51:
      return p11->C_VerifySignatureUpdate(s, first, a);
    case 52:
      return p11->C_VerifySignatureFinal(s);
    case 53:
      return p11->C_GetSessionValidationFlags(s, key, made);
    case 54:
      return p11->C_AsyncJoin(s, first, key, second, b);
    case 55:
      return p11->C_WrapKeyAuthenticated(s, how, key, key, first, a, into, out);
    default:
      return p11->C_GenerateRandom(s, make(slots), slots);
  }
}

static CK_FUNCTION_LIST_3_2 *p11;
static unsigned long calls, all_right, all_broken;
static pthread_mutex_t sums = PTHREAD_MUTEX_INITIALIZER;

static void *fuzz(void *seed) {
  dice.state = (uintptr_t)seed;
  for (unsigned long i = 0; i < calls / THREADS; i++) {
    CK_SESSION_INFO info;
    while (p11->C_GetSessionInfo(session, &info) != CKR_OK) {
      p11->C_OpenSession(1, 6, NULL, NULL, &session);
    }
    CK_RV rv = one_call(p11);
    right += rv == CKR_OK;
    broken += rv == CKR_DEVICE_ERROR;
    while (count > 0) free(things[--count]);
  }
  pthread_mutex_lock(&sums);
  all_right += right;
  all_broken += broken;
  pthread_mutex_unlock(&sums);
  return NULL;
}

int main(int words, char **word) {
  if (words < 5) return 2;
  calls = strtoul(word[3], NULL, 10);
  uintptr_t seed = strtoul(word[4], NULL, 10) * 2 + 1;
  start_liar(word[2], seed);
  setenv("KEYSPAN_PKCS11_SOCKET", word[2], 1);
  p11 = load_default(word[1]);
  CHECK(2, p11->version.minor);
  CHECK(CKR_OK, p11->C_Initialize(NULL));
  pthread_t threads[THREADS];
  for (uintptr_t i = 0; i < THREADS; i++) {
    pthread_create(threads + i, NULL, fuzz, (void *)(seed + 2 * i));
  }
  for (int i = 0; i < THREADS; i++) pthread_join(threads[i], NULL);
  CHECK(CKR_OK, p11->C_Finalize(NULL));
  printf("%lu %lu %lu %lu\n", answers, all_right, all_broken, direct_answers);
  return 0;
}
