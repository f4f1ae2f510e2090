/* patch_encoder.h - replaces the values in a page of changes with patches (value_patch.h). Each
 * patch is relative to the key's previous value, which is called the base. */
#ifndef STORAGE_READS_PATCH_ENCODER_H
#define STORAGE_READS_PATCH_ENCODER_H

#include "storage/reads/read_service.h"

/* Rewrites the page in service->buffers.rows. If a key appears in the page, the page must contain
 * every change to that key within the page's range of ids. A value is left unpatched if its base
 * cannot be read, if a patch saves too little, or if the query runs out of time. */
void patch_encoder_apply(struct read_service *service);

#endif
