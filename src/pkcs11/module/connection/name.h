/* The names of a process, which may overwrite its command line with a title. */
#ifndef NAME_H
#define NAME_H

#define NAME_CHARS 64

/* The name that the process started with, without its folder. */
const char *get_first_name(void);

/* What libc now takes for that name. Under a title, it may be any ending of the title, or empty. */
const char *get_current_name(void);

/* The whole title, if the process has set one. */
const char *get_title(void);

#endif
