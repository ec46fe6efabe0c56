/*
 * Loads a PKCS #11 module, makes the calls that it reads from stdin, and prints one line of results
 * for each. A line is a function's name and its arguments, with numbers in hexadecimal:
 *
 *   nN      a number                      bHEX    a pointer to these bytes
 *   [ ... ] a pointer to these words      zN      a pointer to N bytes of a pattern
 *   vN      in [ ]: a word to print       oN, xN  a buffer of N bytes to print, or to hide
 *   HR      where to store handle R       hR      that handle
 *   OR:N    buffer R and a pointer to its length N; XR:N hides its bytes
 *   dR      the result in buffer R and its length
 *   FN      a buffer for N handles, which are printed as their R
 *   m       a mutex function
 *
 * `slot HR bLABEL` finds a token, `forget nR` clears the handles from R on, `flush` writes the
 * results so far, and `threads nN` runs all remaining lines in N threads at once.
 */
#define _POSIX_C_SOURCE 200809L
#include <dlfcn.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "pkcs11.h"

#define WORDS_MAX 1024
#define HANDLES 4096
/* the handles below it are slots and the main session */
#define FIRST_OBJECT 5
#define BUFFERS 4
#define THREADS_MAX 32
/* longer results are printed as a hash */
#define PRINTED_MAX 1024
/* SoftHSM2 reads and writes a little beyond some buffers */
#define SLACK 64

typedef CK_ULONG word;
typedef CK_RV (*function)(word, word, word, word, word, word, word, word);

struct output {
  char kind;
  void *at;
  size_t size;
};

struct state {
  FILE *out;
  word handles[HANDLES];
  struct {
    unsigned char *bytes;
    word length;
  } buffers[BUFFERS];
  /* of the current line */
  char *rest;
  void *blocks[WORDS_MAX];
  struct output outputs[WORDS_MAX];
  size_t block_count, output_count;
  int filled;
};

#define NAME(name, parameters) #name,
static const char *NAMES[] = {CK_FUNCTIONS(NAME) NULL};
static CK_FUNCTION_LIST *p11;

static void *allocate(struct state *state, size_t size) {
  return state->blocks[state->block_count++] = calloc(1, size + SLACK);
}

static void *watch(struct state *state, char kind, void *at, size_t size) {
  state->outputs[state->output_count++] = (struct output){kind, at, size};
  return at;
}

static unsigned char *parse_bytes(struct state *state, const char *hex) {
  unsigned char *bytes = allocate(state, strlen(hex) / 2);
  for (size_t i = 0; hex[i] != '\0'; i++) {
    bytes[i / 2] = bytes[i / 2] << 4 | (hex[i] <= '9' ? hex[i] - '0' : hex[i] - 'a' + 10);
  }
  return bytes;
}

static unsigned char *make_pattern(struct state *state, size_t size) {
  unsigned char *bytes = allocate(state, size);
  for (size_t i = 0; i < size; i++) bytes[i] = i % 251;
  return bytes;
}

static word *parse_buffer(struct state *state, char kind, word index, word size, word *into) {
  free(state->buffers[index].bytes);
  state->buffers[index].bytes = calloc(1, size + SLACK);
  state->buffers[index].length = size;
  state->filled = (int)index;
  *into++ = (word)state->buffers[index].bytes;
  *into = (word)watch(state, 'v', &state->buffers[index].length, 0);
  if (kind == 'O') watch(state, 'o', state->buffers[index].bytes, size);
  return into;
}

static CK_RV use_mutex(void *mutex) {
  (void)mutex;
  return 0;
}

/* Parses words up to the end of the line or a closing bracket. */
static void parse(struct state *state, word *into) {
  for (char *token; (token = strtok_r(NULL, " \n", &state->rest)) && *token != ']'; into++) {
    char *end;
    word n = strtoul(token + 1, &end, 16);
    switch (*token) {
      case 'n':
        *into = n;
        break;
      case 'v':
        *(word *)watch(state, 'v', into, 0) = n;
        break;
      case 'b':
        *into = (word)parse_bytes(state, token + 1);
        break;
      case 'z':
        *into = (word)make_pattern(state, n);
        break;
      case 'o':
        *into = (word)watch(state, 'o', allocate(state, n), n);
        break;
      case 'x':
        *into = (word)allocate(state, n);
        break;
      case 'F':
        *into = (word)watch(state, 'F', allocate(state, n * sizeof n), n);
        break;
      case 'h':
        *into = state->handles[n];
        break;
      case 'm':
        *into = (word)use_mutex;
        break;
      case 'H':
        state->handles[n] = 0;
        *into = (word)&state->handles[n];
        break;
      case 'd':
        *into++ = (word)(state->buffers[n].bytes ? state->buffers[n].bytes : allocate(state, 0));
        *into = state->buffers[n].length;
        break;
      case 'O':
      case 'X':
        into = parse_buffer(state, *token, n, strtoul(end + 1, NULL, 16), into);
        break;
      case '[':
        *into = (word)allocate(state, WORDS_MAX * sizeof n);
        parse(state, (word *)*into);
        break;
      default:
        exit(2);
    }
  }
}

static void print_bytes(FILE *out, const unsigned char *bytes, size_t size) {
  while (size > 0 && bytes[size - 1] == 0) size--;
  uint64_t hash = 0;
  fputs(" =", out);
  for (size_t i = 0; i < size; i++) {
    hash = hash * 1000003 + bytes[i];
    if (size > PRINTED_MAX) continue;
    putc("0123456789abcdef"[bytes[i] >> 4], out);
    putc("0123456789abcdef"[bytes[i] & 15], out);
  }
  if (size > PRINTED_MAX) fprintf(out, "#%lx", (word)hash);
}

/* A handle that no call has stored is printed as 0. */
static void print_handles(const struct state *state, const word *handles, size_t size) {
  for (size_t i = 0; i < size && handles[i] != 0; i++) {
    size_t index = HANDLES - 1;
    while (index >= FIRST_OBJECT && state->handles[index] != handles[i]) index--;
    if (index < FIRST_OBJECT) index = 0;
    fprintf(state->out, " h%zx", index);
  }
}

static CK_RV find_slot(word *slot, const char *label) {
  CK_SLOT_ID slots[16];
  CK_ULONG count = 16, needed;
  CK_TOKEN_INFO info;
  CK_RV rv = p11->C_GetSlotList(1, NULL, &needed);
  if (rv == 0) rv = p11->C_GetSlotList(1, slots, &count);
  for (CK_ULONG i = 0; rv == 0 && i < count; i++) {
    rv = p11->C_GetTokenInfo(slots[i], &info);
    *slot = slots[i];
    if (rv == 0 && memcmp(info.label, label, sizeof info.label) == 0) return 0;
  }
  *slot = 0xbad;
  return rv == 0 ? 3 : rv;
}

static CK_RV perform(const char *name, const word *a) {
  if (strcmp(name, "slot") == 0) return find_slot((word *)a[0], (const char *)a[1]);
  for (size_t i = 0; NAMES[i] != NULL; i++) {
    if (strcmp(name, NAMES[i]) != 0) continue;
    function found;
    memcpy(&found, (char *)&p11->C_Initialize + i * sizeof found, sizeof found);
    return found(a[0], a[1], a[2], a[3], a[4], a[5], a[6], a[7]);
  }
  return 0;
}

static void run_line(struct state *state, char *line) {
  word arguments[16] = {0};
  const char *name = strtok_r(line, " \n", &state->rest);
  state->block_count = state->output_count = 0;
  state->filled = -1;
  parse(state, arguments);
  CK_RV rv = perform(name, arguments);
  fprintf(state->out, "%lx", rv);
  for (struct output *one = state->outputs; one < state->outputs + state->output_count; one++) {
    if (one->kind == 'v') fprintf(state->out, " %lx", *(word *)one->at);
    if (one->kind == 'o') print_bytes(state->out, one->at, one->size);
    if (one->kind == 'F') print_handles(state, one->at, one->size);
  }
  putc('\n', state->out);
  if (rv != 0 && state->filled >= 0) state->buffers[state->filled].length = 0;
  while (state->block_count > 0) free(state->blocks[--state->block_count]);
  for (word i = arguments[0]; strcmp(name, "forget") == 0 && i < HANDLES; i++) {
    state->handles[i] = 0;
  }
  if (strcmp(name, "flush") == 0) fflush(state->out);
}

static char *shared_lines;

static void *run_thread(void *state) {
  char *rest, *lines = strdup(shared_lines);
  for (char *line = strtok_r(lines, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
    run_line(state, line);
  }
  return NULL;
}

/* Each thread starts with the handles so far. Their results are printed one after the other. */
static void run_threads(const struct state *parent, size_t count) {
  static struct state states[THREADS_MAX];
  pthread_t threads[THREADS_MAX];
  char *texts[THREADS_MAX];
  size_t sizes[THREADS_MAX], capacity = 0;
  if (count > THREADS_MAX || getdelim(&shared_lines, &capacity, '\0', stdin) < 0) exit(2);
  for (size_t i = 0; i < count; i++) {
    memcpy(states[i].handles, parent->handles, sizeof parent->handles);
    states[i].out = open_memstream(texts + i, sizes + i);
    pthread_create(threads + i, NULL, run_thread, states + i);
  }
  for (size_t i = 0; i < count; i++) {
    pthread_join(threads[i], NULL);
    fclose(states[i].out);
    fputs(texts[i], stdout);
  }
}

/* The results so far show which call crashed. */
static void crashed(int signal) {
  fflush(stdout);
  _exit(128 + signal);
}

int main(int count, char **words) {
  static struct state state;
  CK_RV (*get_list)(CK_FUNCTION_LIST **);
  void *module = count == 2 ? dlopen(words[1], RTLD_NOW) : NULL;
  if (module == NULL) return 2;
  *(void **)&get_list = dlsym(module, "C_GetFunctionList");
  get_list(&p11);
  const int signals[] = {SIGSEGV, SIGBUS, SIGABRT, SIGFPE};
  for (size_t i = 0; i < sizeof signals / sizeof *signals; i++) signal(signals[i], crashed);
  state.out = stdout;
  char *line = NULL;
  for (size_t capacity = 0, threads; getline(&line, &capacity, stdin) > 0;) {
    if (sscanf(line, "threads n%zx", &threads) == 1) run_threads(&state, threads);
    else run_line(&state, line);
  }
  return 0;
}
