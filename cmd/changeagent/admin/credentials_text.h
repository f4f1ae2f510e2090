/* credentials_text.h - prints what credentials allow, without their secrets. */
#ifndef CMD_CHANGEAGENT_ADMIN_CREDENTIALS_TEXT_H
#define CMD_CHANGEAGENT_ADMIN_CREDENTIALS_TEXT_H

#include "authority/issued.h"
#include "cmd/changeagent/args.h"

/* Returns true if the path names credentials (*.cred or a directory) rather than a key file. */
bool credentials_text_is_path(const char *path);

/* Prints the certificate in the credentials at `path`. Returns the exit code. */
int credentials_text_show(const char *path, enum output output);

/* Prints the newest certificate of each name, sorted by name. */
void credentials_text_list(const struct issued *issued, uint64_t now_s, enum output output);

#endif
