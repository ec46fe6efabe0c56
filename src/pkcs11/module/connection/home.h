/* The copy of the module that belongs to one installation. */
#ifndef HOME_H
#define HOME_H

/* Returns HOME if this library is HOME/public/libkeyspan_home*, and otherwise NULL. */
const char *own_home(void);

#endif
