/* Who the application is, for the daemon's trace and for its object handles. */
#ifndef PROGRAM_H
#define PROGRAM_H
#include <stddef.h>

#define PROGRAM_MAX 224

/*
 * Writes "PID NAME", and returns its length. If the process has set a title, its current name and
 * the title follow, each after a zero byte.
 */
size_t describe_program(char text[PROGRAM_MAX]);

/*
 * Writes "run ID CONNECTIONS" for a new connection, and returns its length. The id differs in each
 * run of a program, but a forked child keeps it. CONNECTIONS counts the earlier calls.
 */
size_t describe_run(char text[PROGRAM_MAX]);

#endif
