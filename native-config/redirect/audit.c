/*
 * The library that LD_AUDIT names: whatever loads the watched library gets Keyspan's module.
 *
 * glibc loads it into every process, in a namespace of its own. A second libc there would slow
 * every start and use up the static TLS that sanitizers need, so this file calls no libc function
 * on the usual architectures.
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <link.h>
#include <stdbool.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define EXPORTED __attribute__((visibility("default")))
#define PATH_BYTES 4096

/* Returns a negative number on failure. */
static long call_kernel(long number, long a, long b, long c, long d) {
#if defined __x86_64__ && defined __LP64__
  register long r10 __asm__("r10") = d;
  __asm__ volatile("syscall"
                   : "+a"(number)
                   : "D"(a), "S"(b), "d"(c), "r"(r10)
                   : "rcx", "r11", "memory");
  return number;
#elif defined __aarch64__ && defined __LP64__
  register long x8 __asm__("x8") = number, x0 __asm__("x0") = a, x1 __asm__("x1") = b,
                   x2 __asm__("x2") = c, x3 __asm__("x3") = d;
  __asm__ volatile("svc 0" : "+r"(x0) : "r"(x8), "r"(x1), "r"(x2), "r"(x3) : "memory");
  return x0;
#else
  return syscall(number, a, b, c, d);
#endif
}

static bool read_status(const char *path, struct stat *status) {
#if (defined __x86_64__ || defined __aarch64__) && defined __LP64__
  return call_kernel(SYS_newfstatat, AT_FDCWD, (long)path, (long)status, 0) == 0;
#else
  return stat(path, status) == 0;
#endif
}

static bool is_same_file(const char *path, const char *other) {
  struct stat a, b;
  return read_status(path, &a) && read_status(other, &b) && a.st_dev == b.st_dev &&
         a.st_ino == b.st_ino;
}

/* Returns what follows the prefix, or NULL if the text does not start with it. */
static char *skip(char *text, const char *prefix) {
  while (*prefix != '\0') {
    if (*text++ != *prefix++) return NULL;
  }
  return text;
}

static char *find(char *text, const char *part) {
  while (*text != '\0' && skip(text, part) == NULL) text++;
  return *text == '\0' ? NULL : text;
}

/* Returns the end of the copy. */
static char *copy(char *to, const char *text) {
  while ((*to = *text++) != '\0') to++;
  return to;
}

static size_t measure(const char *text) {
  size_t length = 0;
  while (text[length] != '\0') length++;
  return length;
}

/*
 * Static TLS. With LD_AUDIT, glibc sizes it before it has seen a program's libraries, so they must
 * fit in its reserve. Those of rustc and of some sanitizers do not. A reserve that suits them all
 * would overflow other programs' thread stacks, so such a program is executed again with the
 * reserve that it needs. That happens while its libraries are mapped, before any of its code runs.
 */

#define TUNABLES "GLIBC_TUNABLES="
#define RESERVE "glibc.rtld.optional_static_tls="
/* precedes the reserve that a restart has added; glibc ignores tunables that it does not know */
#define RESTARTED ":keyspan.restarted=1:"
#define DEFAULT_RESERVE_BYTES 512
/* glibc always has this much besides the reserve */
#define SURPLUS_BYTES 1024

static char **arguments, **environment;
static size_t reserve = DEFAULT_RESERVE_BYTES, needed;
static bool has_begun, may_restart = true;

/* Notes the reserve, and removes what a restart has added, so that children do not inherit it. */
static void read_tunables(char *tunables) {
  for (char *at = tunables; (at = find(at, RESERVE)) != NULL;) {
    at = skip(at, RESERVE);
    for (reserve = 0; *at >= '0' && *at <= '9'; at++) reserve = 10 * reserve + (size_t)(*at - '0');
    /* the user's own value, in hexadecimal */
    if (*at == 'x') may_restart = false;
  }
  char *added = find(tunables, RESTARTED);
  if (added != NULL) *added = '\0';
}

/* Reads the file, because a library's headers need not be mapped. */
static size_t measure_tls(const char *path) {
  struct {
    ElfW(Ehdr) file;
    ElfW(Phdr) segments[32];
  } head;
  long file = call_kernel(SYS_openat, AT_FDCWD, (long)path, O_RDONLY, 0);
  if (file < 0) return 0;
  long got = call_kernel(SYS_pread64, file, (long)&head.file, sizeof head.file, 0);
  if (got == sizeof head.file) {
    long offset = (long)head.file.e_phoff;
    got = call_kernel(SYS_pread64, file, (long)head.segments, sizeof head.segments, offset);
  }
  call_kernel(SYS_close, file, 0, 0, 0);
  for (long i = 0; i < got / (long)sizeof *head.segments && i < head.file.e_phnum; i++) {
    const ElfW(Phdr) *segment = head.segments + i;
    if (segment->p_type == PT_TLS) return segment->p_memsz + segment->p_align;
  }
  return 0;
}

/* Like getauxval. The vector follows the environment. */
static uintptr_t read_auxiliary(uintptr_t type) {
  char **end = environment;
  while (*end++ != NULL) {
  }
  for (ElfW(auxv_t) *entry = (void *)end; entry->a_type != AT_NULL; entry++) {
    if (entry->a_type == type) return entry->a_un.a_val;
  }
  return 0;
}

/* Returns NULL if the loader was run as a command, since its own arguments are gone. */
static const char *find_program(void) {
  static const char RUNNING[] = "/proc/self/exe";
  if (read_auxiliary(AT_BASE) == 0) return NULL;
  const char *name = (const char *)read_auxiliary(AT_EXECFN);
  /* the same path keeps the process's name, but a script's arguments are its interpreter's now */
  return is_same_file(name, RUNNING) ? name : RUNNING;
}

/* Returns only if it fails. */
static void restart(size_t new_reserve) {
  size_t count = 0;
  while (environment[count] != NULL) count++;
  const char *program = find_program(), *before = TUNABLES;
  if (program == NULL) return;
  char *variables[count + 2], **next = variables;
  for (char **entry = environment; *entry != NULL; entry++) {
    if (skip(*entry, TUNABLES) != NULL) before = *entry;
    else *next++ = *entry;
  }
  char digits[24], *first = digits + sizeof digits - 1;
  for (*first = '\0'; new_reserve > 0; new_reserve /= 10) *--first = (char)('0' + new_reserve % 10);
  char tunables[measure(before) + sizeof RESTARTED RESERVE + sizeof digits];
  copy(copy(copy(tunables, before), RESTARTED RESERVE), first);
  *next++ = tunables;
  *next = NULL;
  call_kernel(SYS_execve, (long)program, (long)arguments, (long)variables, 0);
}

/*
 * Programs without libc. With LD_AUDIT, glibc aborts a program that has TLS unless one of its
 * libraries has some too. Go builds such programs with -buildmode=pie. So while the loader maps the
 * libraries, it is shown a dynamic section that also names libc. LD_PRELOAD would do the same, but
 * children would inherit it, and it would put libc ahead of sanitizers and allocators.
 */

#define LIBC "libc.so.6"
#define NEEDED_MAX 64

/* How glibc's own form of the structure has begun since 2.4. `lend_libc` verifies it. */
struct private_map {
  struct link_map map;
  void *real, *space, *names;
  /* the entries of the dynamic section, by their tag */
  ElfW(Dyn) * entries[DT_NUM];
};

static struct link_map *borrower;
static ElfW(Dyn) * own_section;
/* ldd runs no code, and must list only the program's own libraries */
static bool is_listing;

static bool has_own_tls(void) {
  const ElfW(Phdr) *segments = (const void *)read_auxiliary(AT_PHDR);
  for (size_t i = read_auxiliary(AT_PHNUM); i-- > 0;) {
    if (segments[i].p_type == PT_TLS) return true;
  }
  return false;
}

static void lend_libc(struct link_map *program) {
  static ElfW(Dyn) section[NEEDED_MAX + 2];
  ElfW(Dyn) **entries = ((struct private_map *)program)->entries, *strings = NULL, *next = section;
  for (ElfW(Dyn) *entry = program->l_ld; entry->d_tag != DT_NULL; entry++) {
    if (entry->d_tag == DT_STRTAB) strings = entry;
    if (entry->d_tag != DT_NEEDED) continue;
    if (next == section + NEEDED_MAX) return;
    *next++ = *entry;
  }
  if (strings == NULL || entries[DT_STRTAB] != strings) return;
  uintptr_t names = strings->d_un.d_ptr;
  /* the loader has relocated the address, unless the section is read-only */
  if (names < program->l_addr) names += program->l_addr;
  for (ElfW(Dyn) *entry = section; entry < next; entry++) {
    if (skip((char *)(names + entry->d_un.d_val), LIBC) != NULL) return;
  }
  *next = (ElfW(Dyn)){DT_NEEDED, {(uintptr_t)LIBC - names}};
  borrower = program;
  own_section = program->l_ld;
  program->l_ld = entries[DT_NEEDED] = section;
}

EXPORTED unsigned la_objopen(struct link_map *object, Lmid_t space, uintptr_t *cookie) {
  (void)cookie;
  if (space != LM_ID_BASE) return 0;
  /* the program comes first */
  if (!has_begun && !is_listing && has_own_tls()) lend_libc(object);
  has_begun = true;
  if (!may_restart) return 0;
  /* the program itself has its room, and the kernel's library has no file */
  if (find(object->l_name, "/") == NULL) return 0;
  /* a restarted program would run without valgrind */
  if (find(object->l_name, "/vgpreload_") != NULL) may_restart = false;
  needed += measure_tls(object->l_name);
  if (may_restart && needed > reserve + SURPLUS_BYTES) restart(needed + SURPLUS_BYTES);
  return 0;
}

/* Once the first libraries are complete, their code runs. Other audit libraries precede them. */
EXPORTED void la_activity(uintptr_t *cookie, unsigned flag) {
  (void)cookie;
  if (flag != LA_ACT_CONSISTENT || !has_begun) return;
  may_restart = false;
  if (borrower != NULL) borrower->l_ld = own_section;
}

/* The redirection. These are copies, because some programs overwrite their environment. */

static char library[PATH_BYTES], module[PATH_BYTES], socket_path[PATH_BYTES];
/* Where SoftHSM2's packages are unpacked, if they are not installed. */
static char root[PATH_BYTES];

static void copy_value(char *entry, const char *prefix, char value[PATH_BYTES]) {
  const char *given = skip(entry, prefix);
  if (given != NULL && measure(given) < PATH_BYTES) copy(value, given);
}

/* glibc passes the arguments of `main` to constructors. */
__attribute__((constructor)) static void read_variables(int count, char **words, char **entry) {
  (void)count;
  arguments = words;
  for (environment = entry; *entry != NULL; entry++) {
    copy_value(*entry, "KEYSPAN_SOFTHSM_LIBRARY=", library);
    copy_value(*entry, "KEYSPAN_SOFTHSM_MODULE=", module);
    copy_value(*entry, "KEYSPAN_SOFTHSM_SOCKET=", socket_path);
    copy_value(*entry, "KEYSPAN_SOFTHSM_ROOT=", root);
    if (skip(*entry, TUNABLES) != NULL) read_tunables(*entry);
    if (skip(*entry, "LD_TRACE_LOADED_OBJECTS=") != NULL) is_listing = true;
  }
}

/*
 * Whether `path` would be SoftHSM2 if the unpacked copy were installed. The archive has no links,
 * so it marks the library's other usual paths with small files.
 */
static bool is_unpacked_softhsm(const char *path) {
  /* the loader's lock protects it, and a thread's stack may be small */
  static char moved[PATH_BYTES];
  if (root[0] == '\0' || path[0] != '/' || measure(root) + measure(path) >= PATH_BYTES)
    return false;
  copy(copy(moved, root), path);
  struct stat unused;
  return is_same_file(moved, library) ||
         (find((char *)path, "/libsofthsm2.so") != NULL && read_status(moved, &unused));
}

EXPORTED unsigned la_version(unsigned version) {
#ifdef __aarch64__
  /*
   * Version 1 is that of glibc before 2.35, which corrupts the calls of any audited program
   * (src/native-files/watch-support.ts). Keyspan sets no LD_AUDIT there, but a program may bring
   * an older glibc with it. For 0, the loader leaves this library out.
   */
  if (version < 2) return 0;
#endif
  return version;
}

/* The module asks for the real library by this name (src/pkcs11/module/watch/library.c). */
#define HIDDEN_LIBRARY "/proc/keyspan/softhsm2"
/*
 * The real library is loaded by a path with this prefix. The loader recognizes a path that it has
 * loaded without searching, so no program may use the same.
 */
#define OWN_PREFIX "/.//./"

/* Joins the parts. The loader's lock protects the result until it has been copied. */
static char *spell(const char *first, const char *second, const char *third) {
  static char path[2 * PATH_BYTES];
  copy(copy(copy(copy(path, OWN_PREFIX), first), second), third);
  return path;
}

/* `keyspan softhsm install` has moved it aside, if the switch is in its place. */
static char *find_real_library(void) {
  bool is_moved = is_same_file(spell(library, ".keyspan", ""), library);
  return spell(library, is_moved ? ".real" : "", "");
}

/* A library that has come with the unpacked copy, in a folder relative to its root. */
static char *find_bundled(const char *folder, const char *name, const struct link_map *caller) {
  bool is_own = root[0] != '\0' && skip(caller->l_name, OWN_PREFIX) != NULL;
  if (!is_own || measure(name) > PATH_BYTES / 2) return NULL;
  char *path = spell(root, folder, name);
  struct stat unused;
  return read_status(path, &unused) ? path : NULL;
}

/* The unpacked copy brings the libraries that the system lacks. */
static char *find_dependency(const char *name, const struct link_map *caller) {
  char *path = find_bundled("/../lib/", name, caller);
  return path == NULL ? (char *)name : path;
}

/*
 * The archive's spare C++ library may need a newer glibc than the system has. So it is used only
 * after the loader has failed to find one, which it last looks for in /usr/lib or /usr/lib64.
 */
static char *find_spare(const char *tried, const struct link_map *caller) {
  const char *name = skip((char *)tried, "/usr/lib/");
  if (name == NULL) name = skip((char *)tried, "/usr/lib64/");
  struct stat unused;
  if (name == NULL || read_status(tried, &unused)) return NULL;
  return find_bundled("/../../spare/", name, caller);
}

/* The loader replaces $ORIGIN only after it has asked. */
static const char *expand_origin(const char *name, const struct link_map *caller) {
  static char path[PATH_BYTES];
  const char *rest = skip((char *)name, "$ORIGIN/");
  if (rest == NULL) rest = skip((char *)name, "${ORIGIN}/");
  if (rest == NULL || measure(caller->l_name) + measure(rest) >= PATH_BYTES / 2) return name;
  long length = copy(path, caller->l_name) - path;
  if (length == 0) {
    long link = (long)"/proc/self/exe";
    length = call_kernel(SYS_readlinkat, AT_FDCWD, link, (long)path, PATH_BYTES / 2);
  }
  while (length > 0 && path[length - 1] != '/') length--;
  if (length <= 0) return name;
  copy(path + length, rest);
  return path;
}

/* NSS loads its own softoken through NSPR, and needs functions that are not in PKCS #11. */
static bool is_nss_itself(const char *path, const struct link_map *caller) {
  return find(caller->l_name, "/libnspr4.so") && find((char *)path, "/libsoftokn3.so");
}

/*
 * p11-kit's proxy is a link to libp11-kit itself. Whatever searches for that by its own name, as
 * GnuTLS does, needs functions that are not in PKCS #11.
 */
static bool is_p11_kit_itself(const char *path, unsigned flag) {
  return flag != LA_SER_ORIG && find((char *)path, "/libp11-kit.so");
}

/* For a name without a slash, the loader calls this again with each path that it tries. */
EXPORTED char *la_objsearch(const char *name, uintptr_t *cookie, unsigned flag) {
  const struct link_map *caller = (const struct link_map *)*cookie;
  if (module[0] == '\0') return (char *)name;
  if (find((char *)name, "/") == NULL) return find_dependency(name, caller);
  char *spare = flag == LA_SER_DEFAULT ? find_spare(name, caller) : NULL;
  if (spare != NULL) return spare;
  if (skip((char *)name, HIDDEN_LIBRARY) != NULL) return find_real_library();
  const char *path = expand_origin(name, caller);
  if (is_nss_itself(path, caller) || is_p11_kit_itself(path, flag)) return (char *)name;
  struct stat unused;
  /* a shell keeps its variables after the installation has stopped */
  bool is_redirected = (is_same_file(path, library) || is_unpacked_softhsm(path)) &&
                       read_status(socket_path, &unused);
  /* p11-kit must recognize its own proxy, which it refuses to load */
  return is_redirected && !is_same_file(path, caller->l_name) ? module : (char *)name;
}
