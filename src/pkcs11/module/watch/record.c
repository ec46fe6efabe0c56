/* src/protocol/p11/watch-records.ts reads what this file writes. */
#include "record.h"
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include "caller.h"
#include "control.h"
#include "handles.h"
#include "link.h"
#include "parameters.h"
#include "sessions.h"
#include "template.h"
#include "values.h"

/* enough for the modulus of the largest RSA key */
#define ATTRIBUTE_BYTES 2048
#define DESCRIBED_MAX 1024
#define PAGE_BYTES 4096
#define NEAR_STACK_BYTES 16384
#define TEST_NAME_BYTES 512

static const unsigned char ZERO_IV[12];

/* whether the last call was refused a sensitive value; only the next one tells what that meant */
static atomic_bool follows_probe;

/* by a hash of the session and the function: whether the last such call's buffer was too small */
#define SMALL_BUFFERS_MAX 1021
static atomic_bool had_small_buffer[SMALL_BUFFERS_MAX];
/* the objects whose attributes the daemon has, each with the link's generation in its upper half */
static atomic_ulong described[DESCRIBED_MAX];

/* The position of the output buffer among a function's parameters, or 0. */
static unsigned find_output(enum call_id id) {
  /* its request has a flag that is not a parameter */
  if (id == CALL_C_SignMessageNext) return 5;
  unsigned at = 0;
  for (const char *token = CALL_FORMATS[id].request; *token != '\0'; token++, at++) {
    if (*token == 'f') return token[1] == 'A' ? 0 : at;
    if (*token == 'a') token++, at++;
  }
  return 0;
}

/* Where the function writes the length of its output. C_GenerateRandom has no such place. */
static CK_ULONG *find_length(const struct watched_call *call, unsigned output) {
  if (call->id == CALL_C_GenerateRandom) return (CK_ULONG *)&call->words[2];
  return (CK_ULONG *)call->words[call->id == CALL_C_FindObjects ? 3 : output + 1];
}

/*
 * Like `is_readable`, whose system call costs as much as a cheap PKCS #11 call. Most arguments are
 * on the caller's stack, just above this frame, and a page there stays readable once it has been.
 */
static bool is_argument_readable(const void *bytes, size_t count) {
  static PER_THREAD uintptr_t known_page;
  uintptr_t first = (uintptr_t)bytes, page = first / PAGE_BYTES;
  bool is_near = first - (uintptr_t)__builtin_frame_address(0) < NEAR_STACK_BYTES;
  if (!is_near || count == 0 || (first + count - 1) / PAGE_BYTES != page) {
    return is_readable(bytes, count);
  }
  if (page != known_page && is_readable(bytes, count)) known_page = page;
  return page == known_page;
}

void record_prepare(struct watched_call *call) {
  unsigned output = find_output(call->id);
  call->is_length_query =
      output != 0 && call->words[output] == 0 && CALL_FORMATS[call->id].reply[1] == 'y';
  if (output != 0 && call->words[output] != 0) {
    const CK_ULONG *length =
        call->id == CALL_C_FindObjects ? &call->words[2] : find_length(call, output);
    if (is_argument_readable(length, sizeof *length)) call->capacity = *length;
  }
  if (call->id != CALL_C_GetAttributeValue || call->words[3] > ATTRIBUTES_MAX) return;
  const void *template = (const void *)call->words[2];
  size_t size = call->words[3] * sizeof(CK_ATTRIBUTE);
  if (is_argument_readable(template, size)) call->buffers = malloc(size + 1);
  if (call->buffers != NULL && size > 0) memcpy(call->buffers, template, size);
}

void record_zero_iv(struct watched_call *call) {
  if (call->id != CALL_C_EncryptInit && call->id != CALL_C_WrapKey) return;
  const CK_MECHANISM *mechanism = (const CK_MECHANISM *)call->words[1];
  if (mechanism == NULL || !is_argument_readable(mechanism, sizeof *mechanism)) return;
  /* both forms of the parameter begin with the IV */
  CK_GCM_PARAMS_WITHOUT_BITS gcm;
  if (mechanism->mechanism != CKM_AES_GCM || mechanism->ulParameterLen < sizeof gcm) return;
  if (mechanism->pParameter == NULL) return;
  if (!is_argument_readable(mechanism->pParameter, sizeof gcm)) return;
  memcpy(&gcm, mechanism->pParameter, sizeof gcm);
  if (gcm.ulIvLen != sizeof ZERO_IV || gcm.pIv == NULL) return;
  if (!is_argument_readable(gcm.pIv, sizeof ZERO_IV)) return;
  if (memcmp(gcm.pIv, ZERO_IV, sizeof ZERO_IV) == 0) call->zero_iv = gcm.pIv;
}

/* The NOTE_ bits of a call that has succeeded. */
static uint32_t find_notes(const struct watched_call *call) {
  if (call->id == CALL_C_OpenSession) return call->words[2] || call->words[3] ? NOTE_CALLBACK : 0;
  if (call->zero_iv == NULL) return 0;
  bool is_generated = memcmp(call->zero_iv, ZERO_IV, sizeof ZERO_IV) != 0;
  return (is_generated ? NOTE_GENERATED_IV : 0) |
         (is_called_by_sunpkcs11(call->caller) ? NOTE_FROM_SUNPKCS11 : 0);
}

/* Writes a length in place of data, and the position of a PIN's colon. */
static void put_input(struct buffer *to, const struct watched_call *call, unsigned at) {
  const char *data = (const char *)call->words[at], *colon = NULL;
  CK_ULONG length = call->words[at + 1];
  bool is_pin = call->id == CALL_C_Login && length > 0 && length <= TOKEN_PIN_MAX;
  if (is_pin && may_read(to, data, length)) colon = memchr(data, ':', length);
  put_ulong(to, length);
  put_u8(to, colon == NULL ? 0 : (unsigned)(colon - data + 1));
}

/* Writes the call as a request with empty data, after the lengths of that data. */
static bool put_request(struct buffer *to, const struct watched_call *call) {
  const struct call_format *format = &CALL_FORMATS[call->id];
  const CK_ULONG *words = call->words;
  struct values values = {.format = format};
  struct argument *argument = values.arguments;
  unsigned at = 0;
  for (const char *token = format->request; *token != '\0'; token++, argument++, at++) {
    *argument = (struct argument){words[at], (void *)words[at], NULL};
    /* this flag says whether the part is the last, and takes up no parameter */
    if (*token == 'y' && call->id == CALL_C_SignMessageNext) {
      argument->number = words[6] != 0;
      at--;
    }
    if (*token == 'y') argument->number &= 0xff;
    if (*token == 's' && !may_read(to, argument->data, format->text_sizes[0])) return false;
    if (*token != 'a' && *token != 'f') continue;
    bool is_input = *token++ == 'a';
    if (*token == 'A') {
      argument->number = words[at + 1];
      if (!is_input && (argument->data = call->buffers) == NULL) return false;
    } else if (is_input) {
      put_input(to, call, at);
      argument->number = 0;
    } else {
      argument->number = call->capacity;
      argument->length = find_length(call, at);
    }
    at++;
  }
  size_t begin = to->length + 4, unused = 0;
  put_u32(to, 0);
  put_u32(to, call->id);
  put_array(to, format->request, strlen(format->request));
  if (put_arguments(to, &values, &unused) != CKR_OK) return false;
  link_end_message(to, begin);
  return true;
}

static void put_numbers(struct buffer *to, const CK_ULONG *numbers, CK_ULONG count) {
  put_u32(to, (uint32_t)count);
  for (CK_ULONG i = 0; i < count; i++) put_ulong(to, numbers[i]);
}

/* The position of the first of the handles that a call returns, which are its last parameters. */
static unsigned find_handles(enum call_id id) {
  if (id == CALL_C_OpenSession) return 4;
  /* a token has as many letters as it has parameters */
  return (unsigned)strlen(CALL_FORMATS[id].request);
}

static CK_ULONG read_result(CK_ULONG pointer) { return pointer == 0 ? 0 : *(CK_ULONG *)pointer; }

static void put_results(struct buffer *to, const struct watched_call *call) {
  const CK_ULONG *words = call->words;
  const char *reply = CALL_FORMATS[call->id].reply;
  unsigned output = find_output(call->id);
  if (call->id == CALL_C_GetAttributeValue) {
    if (!put_filled(to, (const CK_ATTRIBUTE *)words[2], words[3])) to->is_full = true;
  } else if (call->id == CALL_C_GetTokenInfo) {
    put_array(to, ((const CK_TOKEN_INFO *)words[1])->label, 32);
  } else if (output != 0) {
    const CK_ULONG *length = find_length(call, output);
    bool is_filled = call->rv == CKR_OK && words[output] != 0;
    put_u8(to, is_filled);
    if (is_filled && reply[1] == 'u') put_numbers(to, (const CK_ULONG *)words[output], *length);
    else put_ulong(to, length == NULL ? 0 : *length);
    if (is_filled && call->id == CALL_C_EncapsulateKey) put_ulong(to, read_result(words[7]));
  } else if (call->id == CALL_C_GetSessionInfo || call->id == CALL_C_GetMechanismInfo) {
    put_numbers(to, (const CK_ULONG *)words[find_handles(call->id)], strlen(reply));
  } else {
    CK_ULONG results[2], count = 0;
    const CK_ULONG *pointers = words + find_handles(call->id);
    for (; count < 2 && reply[count] == 'u'; count++) results[count] = read_result(pointers[count]);
    put_numbers(to, results, count);
  }
}

/* This does not disturb the session's operation. An invalid handle has no attributes. */
static void put_object(struct buffer *to, CK_SESSION_HANDLE session, CK_OBJECT_HANDLE object) {
  static const CK_ATTRIBUTE_TYPE TYPES[] = {WATCHED_ATTRIBUTES};
  enum { COUNT = sizeof TYPES / sizeof *TYPES };
  CK_ATTRIBUTE all[COUNT];
  unsigned char *values = malloc(COUNT * ATTRIBUTE_BYTES);
  if (values == NULL) {
    to->is_full = true;
    return;
  }
  for (size_t i = 0; i < COUNT; i++) {
    all[i] = (CK_ATTRIBUTE){TYPES[i], values + i * ATTRIBUTE_BYTES, ATTRIBUTE_BYTES};
  }
  library_enter();
  CK_RV rv = real.C_GetAttributeValue(session, object, all, COUNT);
  library_leave();
  bool is_read = rv == CKR_OK || rv == CKR_ATTRIBUTE_TYPE_INVALID || rv == CKR_BUFFER_TOO_SMALL;
  CK_ULONG count = 0;
  for (size_t i = 0; is_read && i < COUNT; i++) {
    if (all[i].ulValueLen != CK_UNAVAILABLE_INFORMATION) all[count++] = all[i];
  }
  size_t begin = link_begin_message(to, MESSAGE_OBJECT);
  put_ulong(to, object);
  if (put_template(to, all, count, false) != CKR_OK) to->is_full = true;
  link_end_message(to, begin);
  free(values);
}

/* Whether a refusal's reason may need the attributes of the call's objects. */
static bool needs_objects(const struct watched_call *call) {
  return call->rv != CKR_OK && !has_results(call) && !call->is_injected && call->slot != NO_SLOT &&
         call->rv != CKR_OBJECT_HANDLE_INVALID && call->rv != CKR_SIGNATURE_INVALID;
}

static CK_ULONG mark(CK_OBJECT_HANDLE object) { return (CK_ULONG)link_generation() << 32 ^ object; }

static CK_ULONG read_mechanism_flags(const struct watched_call *call) {
  const CK_MECHANISM *mechanism = (const CK_MECHANISM *)call->words[1];
  const char *request = CALL_FORMATS[call->id].request;
  bool is_known = call->rv == CKR_MECHANISM_INVALID && strncmp(request, "uM", 2) == 0 &&
                  call->slot != NO_SLOT && is_readable(mechanism, sizeof *mechanism);
  if (!is_known) return CK_UNAVAILABLE_INFORMATION;
  CK_MECHANISM_INFO info = {0};
  library_enter();
  CK_RV rv = real.C_GetMechanismInfo(call->slot, mechanism->mechanism, &info);
  library_leave();
  return rv == CKR_OK ? info.flags : 0;
}

static void put_record(struct buffer *to, const struct watched_call *call,
                       const struct session *session) {
  size_t begin = link_begin_message(to, MESSAGE_RECORD);
  put_u32(to, call->id);
  put_ulong(to, call->rv);
  put_u32(to, call->question);
  put_ulong(to, call->slot);
  put_u8(to, call->rv != CKR_OK);
  if (call->rv != CKR_OK) {
    put_u8(to, call->blames_login);
    put_ulong(to, read_mechanism_flags(call));
    put_u32(to, session->init);
    put_ulong(to, session->mechanism);
    put_ulong(to, session->key);
  }
  size_t start = to->length;
  put_u8(to, has_results(call) ? RECORD_WITH_RESULTS : RECORD_WITH_ARGUMENTS);
  /* the parameter of C_Initialize is not a request's */
  if (call->id != CALL_C_Initialize && !put_request(to, call)) {
    /* a check needs the arguments of every call that succeeds */
    to->is_full |= call->rv == CKR_OK;
    wipe(to->bytes + start, to->length - start);
    to->length = start;
    put_u8(to, RECORD_BARE);
  } else if (has_results(call)) {
    put_results(to, call);
  }
  uint32_t notes = call->rv == CKR_OK ? find_notes(call) : 0;
  if (notes != 0) put_u32(to, notes);
  link_end_message(to, begin);
}

/* The check parses the keys and certificates that a program imports, except for secret keys. */
static bool is_parsed(const struct watched_call *call) {
  if (call->id != CALL_C_CreateObject || call->rv != CKR_OK) return false;
  const CK_ATTRIBUTE *all = (const CK_ATTRIBUTE *)call->words[1];
  CK_ULONG class = CKO_DATA;
  for (const CK_ATTRIBUTE *one = all; one < all + call->words[2]; one++) {
    bool is_class = one->type == CKA_CLASS && one->ulValueLen == sizeof class;
    if (is_class) memcpy(&class, one->pValue, sizeof class);
  }
  return class != CKO_DATA && class != CKO_SECRET_KEY;
}

/* pytest names its test in a variable of its own process, which the daemon cannot read. */
static void put_test(struct buffer *to, const struct watched_call *call) {
  static atomic_bool is_under_pytest;
  /* getenv can race with another thread's setenv, so other programs seldom call it */
  if (!is_under_pytest && !WATCH_CALLS[call->id].is_always_sent) return;
  const char *name = getenv("PYTEST_CURRENT_TEST");
  if (name == NULL) return;
  is_under_pytest = true;
  size_t length = strlen(name), begin = link_begin_message(to, MESSAGE_TEST);
  put_array(to, name, length < TEST_NAME_BYTES ? length : TEST_NAME_BYTES);
  link_end_message(to, begin);
}

static void send_record(const struct watched_call *call, bool is_checked) {
  const struct watched_format *format = &WATCH_CALLS[call->id];
  struct session session = {0};
  bool explains = needs_objects(call);
  if (explains) sessions_find(call->words[0], &session);
  struct buffer to;
  buffer_begin(&to);
  CK_OBJECT_HANDLE objects[WORDS_MAX];
  size_t count = 0;
  for (unsigned i = 0; i < WORDS_MAX && (explains || (is_checked && has_results(call))); i++) {
    if (!(format->objects >> i & 1) || (call->id == CALL_C_DestroyObject && !explains)) continue;
    CK_OBJECT_HANDLE object = call->words[i];
    bool is_known = described[object % DESCRIBED_MAX] == mark(object);
    if (explains || !is_known || call->id == CALL_C_SetAttributeValue) objects[count++] = object;
  }
  if (is_checked && call->rv == CKR_OK) count += handles_list_created(call, objects + count);
  if (count == 0 && session.init != 0) objects[count++] = session.key;
  for (size_t i = 0; i < count; i++) put_object(&to, call->words[0], objects[i]);
  if (is_checked) put_test(&to, call);

  to.keeps_mistakes = true;
  to.reads_every_parameter = call->rv == CKR_OK && (control->flags & WATCH_OTHER_LIBRARY);
  to.hides_secrets = !(is_checked && is_parsed(call));
  /* a library has followed the pointers of an Init that it accepts, and Inits are frequent */
  to.doubts_pointers = call->rv != CKR_OK || strcmp(CALL_FORMATS[call->id].request, "uMu") != 0;
  put_record(&to, call, &session);
  bool is_sent = link_send(&to, true);
  for (size_t i = 0; i < count; i++) {
    described[objects[i] % DESCRIBED_MAX] = is_sent && !explains ? mark(objects[i]) : 0;
  }
  buffer_end(&to);
}

void record_before_destruction(const struct watched_call *call) {
  CK_OBJECT_HANDLE object = call->words[1];
  if (described[object % DESCRIBED_MAX] == mark(object)) return;
  struct buffer to;
  buffer_begin(&to);
  put_object(&to, call->words[0], object);
  link_send(&to, false);
  buffer_end(&to);
}

/* Unlike SoftHSM2, a library may find another object under a handle that it has used before. */
static void forget_found(const struct watched_call *call) {
  if (call->id != CALL_C_FindObjects || call->rv != CKR_OK) return;
  const CK_OBJECT_HANDLE *found = (const CK_OBJECT_HANDLE *)call->words[1];
  for (CK_ULONG i = read_result(call->words[3]); i-- > 0;) described[found[i] % DESCRIBED_MAX] = 0;
}

/* The daemon reports a small buffer unless it learns that the program has tried again. */
static bool repeats_after_small_buffer(const struct watched_call *call) {
  if (!CALL_FORMATS[call->id].in_session) return false;
  atomic_bool *had = &had_small_buffer[(call->words[0] * 128 + call->id) % SMALL_BUFFERS_MAX];
  bool is_small = call->rv == CKR_BUFFER_TOO_SMALL;
  return (*had || is_small) && atomic_exchange(had, is_small);
}

void record_finish(struct watched_call *call, unsigned wishes) {
  bool is_reading = call->id == CALL_C_GetAttributeValue && !call->is_injected;
  bool is_probe = is_reading && call->rv == CKR_ATTRIBUTE_SENSITIVE;
  bool is_next = (follows_probe || is_probe) && atomic_exchange(&follows_probe, is_probe);
  /* tools that list objects ask for every attribute that they know */
  bool has_failed = call->rv != CKR_OK && !(is_reading && call->rv == CKR_ATTRIBUTE_TYPE_INVALID);
  bool is_repeated = repeats_after_small_buffer(call);
  bool is_wanted = has_failed || is_next || is_repeated || call->question != 0 ||
                   WATCH_CALLS[call->id].is_always_sent || (wishes & WATCH_EVERY_CALL);
  if (wishes != 0 && is_wanted) {
    struct session session;
    bool needs_slot = call->slot == NO_SLOT && CALL_FORMATS[call->id].in_session;
    if (needs_slot && sessions_find(call->words[0], &session)) call->slot = session.slot;
    if (wishes & WATCH_OTHER_LIBRARY) forget_found(call);
    send_record(call, wishes & WATCH_CHECK);
  }
  free(call->buffers);
}
