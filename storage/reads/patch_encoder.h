/* patch_encoder.h - replaces the values in a page of changes by patches against each key's previous
 * value, the base (value_patch.h). */
#ifndef STORAGE_READS_PATCH_ENCODER_H
#define STORAGE_READS_PATCH_ENCODER_H

#include "storage/reads/read_service.h"

/* Rewrites service->buffers.rows. For each key that appears, the rows must include every change
 * within the page's range of ids. A value stays whole if its base cannot be read, if a patch saves
 * too little, or if the query runs out of time. */
void patch_encoder_apply(struct read_service *service);

#endif
