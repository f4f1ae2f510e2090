/* patch_encoder.h - replaces the values in a page of the log by patches (value_patch.h). */
#ifndef STORAGE_READS_PATCH_ENCODER_H
#define STORAGE_READS_PATCH_ENCODER_H

#include "storage/reads/read_service.h"

/* Rewrites service->buffers.rows, which must have every change of their keys within their range of
 * ids. A value stays whole if its base cannot be read, if a patch saves too little, or if the time
 * of the query is over. */
void patch_encoder_apply(struct read_service *service);

#endif
