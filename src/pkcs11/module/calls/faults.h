/*
 * While the daemon may inject a fault, the module sends it every call, so that the failure reaches
 * the application at the very call that the fault names.
 */
#ifndef FAULTS_H
#define FAULTS_H
#include <stdbool.h>

/* Records that a session was opened on a connection, whose daemon may be another one. */
void faults_note_connection(unsigned long connection);

/* Records which way an operation went. An application on the direct route never asks. */
void faults_note_route(bool went_directly);

/* Asks the daemon. The no of one that was started without --faults holds for a moment. */
bool faults_are_armed(void);

#endif
