/* s3_profile.h - reads the credentials of an AWS profile from the files that the AWS tools use.
 *
 * Keys are read from the credentials file, and credential_process from either the credentials file
 * or the config file. No other setting is used, and no program is run here. */
#ifndef CLIENT_C_CHECKPOINT_S3_PROFILE_H
#define CLIENT_C_CHECKPOINT_S3_PROFILE_H

#include "client/c/checkpoint/s3_access.h"

/* Each buffer has room for the longest valid value, one more character and the NUL. A value that is
 * too long therefore still fails the length check after it is truncated. */
struct s3_profile {
    char key_id[S3_TOKEN_MAX + 2], secret[S3_TOKEN_MAX + 2], token[S3_TOKEN_MAX + 2];
    char command[S3_COMMAND_MAX + 2];
};

/* Loads the AWS profile into `profile`, and points all credentials in `settings` at the loaded
 * values. Does nothing if `settings` already has an access key id. An unreadable file is treated as
 * empty. */
void s3_profile_load(struct s3_profile *profile, struct s3_settings *settings);

#endif
