#define _GNU_SOURCE
#include "softhsm.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>
#include <unistd.h>
#include "tables.h"

#define PATH_BYTES 4096
#define NAME_BYTES 64

/* The end of the handshake, which src/protocol/p11/softhsm-configuration.ts describes. */
static char configuration[16 + 2 * PATH_BYTES + CONFIGURATION_MAX + 2];
static size_t length;
static bool resets_on_fork;
/* the names of the last connection, and of the parent process's */
static char name[NAME_BYTES], parent[NAME_BYTES];

/* The variable, else the user's file, else the first place where a build of SoftHSM2 looks. */
static const char *find_configuration(char own[PATH_BYTES]) {
  static const char *const DEFAULTS[] = {"/etc/softhsm/softhsm2.conf", "/etc/softhsm2.conf",
                                         "/usr/local/etc/softhsm2.conf"};
  const char *named = getenv("SOFTHSM2_CONF"), *home = getenv("HOME");
  if (named != NULL) return named;
  if (home != NULL && *home != '\0') {
    snprintf(own, PATH_BYTES, "%s/.config/softhsm2/softhsm2.conf", home);
    if (access(own, R_OK) == 0) return own;
  }
  for (size_t i = 0; i < sizeof DEFAULTS / sizeof *DEFAULTS; i++) {
    if (access(DEFAULTS[i], F_OK) == 0) return DEFAULTS[i];
  }
  return DEFAULTS[0];
}

/* umask() would have to change the mask, under the application's other threads. */
static unsigned read_umask(void) {
  unsigned mask = 077;
  char line[128];
  FILE *status = fopen("/proc/self/status", "re");
  if (status == NULL) return mask;
  while (fgets(line, sizeof line, status) != NULL && sscanf(line, "Umask: %o", &mask) != 1) {
  }
  fclose(status);
  return mask;
}

static void read_fork_setting(const char *text) {
  resets_on_fork = false;
  for (const char *line = text; line != NULL; line = strchr(line + 1, '\n')) {
    char value[8];
    if (sscanf(line, " library.reset_on_fork = %7[A-Za-z]", value) != 1) continue;
    resets_on_fork = strcasecmp(value, "true") == 0;
  }
}

void softhsm_configure(void) {
  char own[PATH_BYTES], cwd[PATH_BYTES];
  const char *path = find_configuration(own);
  if (getcwd(cwd, sizeof cwd) == NULL) cwd[0] = '\0';
  length = (size_t)snprintf(configuration, sizeof configuration, "%o%c%s%c%.*s", read_umask(), 0,
                            cwd, 0, PATH_BYTES - 1, path);
  FILE *file = fopen(path, "re");
  if (file == NULL) return;
  char *text = configuration + length + 1;
  /* one byte too many tells the daemon that the file is over the limit */
  size_t count = fread(text, 1, CONFIGURATION_MAX + 1, file);
  fclose(file);
  text[count] = '\0';
  length += 1 + count;
  read_fork_setting(text);
}

void softhsm_put_handshake(struct buffer *to) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  snprintf(name, sizeof name, "%ld-%ld.%ld", (long)getpid(), (long)now.tv_sec, now.tv_nsec);
  char head[sizeof SOFTHSM_HANDSHAKE + 2 * NAME_BYTES + 1];
  size_t count =
      (size_t)snprintf(head, sizeof head, "%s%c%s%c%s", SOFTHSM_HANDSHAKE, 0, name, 0, parent);
  put_u32(to, (uint32_t)(count + 1 + length));
  put_bytes(to, head, count + 1);
  put_bytes(to, configuration, length);
}

void softhsm_inherit(bool inherits) {
  memcpy(parent, name, sizeof parent);
  if (!inherits) parent[0] = '\0';
}

bool softhsm_resets_on_fork(void) { return resets_on_fork; }
