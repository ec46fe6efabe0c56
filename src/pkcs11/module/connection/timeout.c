#include "timeout.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NAME "KEYSPAN_TIMEOUT_FACTOR"

static double factor = 1;
static char variable[sizeof NAME "=" + 32];

/* Returns 0 for anything but a decimal number. strtod would depend on the application's locale. */
static double parse(const char *text) {
  double digits = 0, divisor = 0;
  for (const char *at = text; *at != '\0'; at++) {
    if (*at == '.' && divisor == 0 && at != text && at[1] != '\0') {
      divisor = 1;
    } else if (*at >= '0' && *at <= '9') {
      digits = digits * 10 + (*at - '0');
      divisor *= 10;
    } else {
      return 0;
    }
  }
  return divisor == 0 ? digits : digits / divisor;
}

/* This runs on loading, because worker processes may lose their environment. */
__attribute__((constructor)) static void read_factor(void) {
  const char *text = getenv(NAME);
  if (text == NULL || *text == '\0') return;
  double given = strlen(text) < 32 ? parse(text) : 0;
  if (given < 0.01 || given > 100) {
    fputs("Keyspan: " NAME " must be a number from 0.01 to 100, and is ignored.\n", stderr);
    return;
  }
  factor = given;
  snprintf(variable, sizeof variable, NAME "=%s", text);
}

int timeout_scale(int ms) { return (int)(ms * factor + 0.5); }

char *timeout_variable(void) { return variable[0] == '\0' ? NULL : variable; }

void timeout_report(const char *what, int ms) {
  fprintf(stderr, "Keyspan: %s within %g s. To wait longer, raise " NAME ".\n", what, ms / 1000.0);
}
