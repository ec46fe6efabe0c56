/*
 * Compiled with BRIDGE, the path of a program, the module is the library of AWS's client layout.
 * It then talks to that program instead of a daemon's socket.
 */
#ifndef BRIDGE_H
#define BRIDGE_H

#ifdef BRIDGE
#define IS_BRIDGED 1
/* AWS's first slot is 0x2000000000000001, and configurations name it. */
#define SLOT_BASE 0x2000000000000000UL
#else
#define IS_BRIDGED 0
#define SLOT_BASE 0UL
#endif

/* Converts the application's id of a slot to the daemon's, or back. */
#define CONVERT_SLOT(id) ((id) ^ SLOT_BASE)

/* Starts the bridge, which ends when its socket is closed. Returns that socket, or -1. */
int bridge_start(void);

#endif
