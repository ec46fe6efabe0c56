/* How long the module waits for the daemon (src/core/limits/timeouts.ts). */
#ifndef TIMEOUT_H
#define TIMEOUT_H

/* Multiplies a limit by KEYSPAN_TIMEOUT_FACTOR. */
int timeout_scale(int ms);

/* The variable as NAME=VALUE for a child process, or NULL if it is not set. */
char *timeout_variable(void);

/* Says on standard error that a limit has ended a wait, which no return value can express. */
void timeout_report(const char *what, int ms);

#endif
