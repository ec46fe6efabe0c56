/* src/installation/softhsm/examine-directory.ts does the same for programs that never load the
 * library. */
#define _GNU_SOURCE
#include "directory.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "tables.h"

/* The variable, else the user's file, else the first place where a build of SoftHSM2 looks. */
static void find_configuration(char path[PATH_MAX]) {
  static const char *const DEFAULTS[] = {"/etc/softhsm/softhsm2.conf", "/etc/softhsm2.conf",
                                         "/usr/local/etc/softhsm2.conf"};
  const char *named = getenv("SOFTHSM2_CONF"), *home = getenv("HOME");
  if (named == NULL && home != NULL && *home != '\0') {
    snprintf(path, PATH_MAX, "%s/.config/softhsm2/softhsm2.conf", home);
    if (access(path, R_OK) == 0) return;
  }
  for (size_t i = 0; named == NULL && i < sizeof DEFAULTS / sizeof *DEFAULTS; i++) {
    if (access(DEFAULTS[i], F_OK) == 0 || errno == EACCES) named = DEFAULTS[i];
  }
  snprintf(path, PATH_MAX, "%s", named == NULL ? DEFAULTS[0] : named);
}

/* Replaces the configuration's path with the directory's, unless the file cannot be read. */
static bool read_configuration(char path[PATH_MAX]) {
  FILE *file = fopen(path, "re");
  if (file == NULL) return false;
  char line[1024], value[1024];
  strcpy(path, "/var/lib/softhsm/tokens");
  while (fgets(line, sizeof line, file) != NULL) {
    if (sscanf(line, " directories.tokendir = %1023[^#=\r\n]", value) != 1) continue;
    size_t length = strlen(value);
    while (length > 0 && strchr(" \t", value[length - 1]) != NULL) value[--length] = '\0';
    if (value[0] == '/' || getcwd(path, PATH_MAX - sizeof value) == NULL) path[0] = '\0';
    else strcat(path, "/");
    strcat(path, value);
  }
  fclose(file);
  return true;
}

static bool is_denied(int folder, const char *name, int mode) {
  return faccessat(folder, name, mode, AT_EACCESS) != 0 && (errno == EACCES || errno == EROFS);
}

/* SoftHSM2 leaves out a token that it cannot read, without an error. */
static unsigned examine(const char *path) {
  DIR *folder = opendir(path);
  if (folder == NULL) return errno == EACCES ? DIRECTORY_UNREADABLE : DIRECTORY_MISSING;
  unsigned state = is_denied(AT_FDCWD, path, W_OK) ? DIRECTORY_READ_ONLY : DIRECTORY_OK;
  for (const struct dirent *entry; (entry = readdir(folder)) != NULL;) {
    char token[NAME_MAX + sizeof "/token.object"];
    snprintf(token, sizeof token, "%s/token.object", entry->d_name);
    if (token[0] != '.' && is_denied(dirfd(folder), token, R_OK)) state = DIRECTORY_FOREIGN_TOKEN;
  }
  closedir(folder);
  return state;
}

void directory_put(struct buffer *to) {
  /* a thread's stack may be small */
  char *path = malloc(PATH_MAX);
  if (path == NULL) {
    to->is_full = true;
    return;
  }
  find_configuration(path);
  put_u8(to, read_configuration(path) ? examine(path) : DIRECTORY_NO_CONFIGURATION);
  put_array(to, path, strlen(path));
  free(path);
}
