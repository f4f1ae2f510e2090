/* page_encoder.h - PURE: compresses the changes in a watch reply, if the client has asked for
 * compression.
 *
 * Many clients read the same changes, so recent compression results are cached. A result is reused
 * only if the input is equal byte for byte. Each input has already been filtered by the requesting
 * client's permissions. Results can therefore be shared between clients without further permission
 * checks. */
#ifndef API_CORE_PAGE_ENCODER_H
#define API_CORE_PAGE_ENCODER_H

#include "protocol/message.h"

enum page_encoding { PAGE_ENCODING_NONE, PAGE_ENCODING_ZSTD, PAGE_ENCODING_DEFLATE };

enum {
    PAGE_ENCODER_INPUT_MIN = 4 << 10, /* smaller inputs are not worth compressing */
    PAGE_ENCODER_RESULTS_MAX = 64,
    PAGE_ENCODER_BYTES_MAX = 12 << 20, /* total input size of the cached results */
    PAGE_ENCODER_KEEP_MS = 5000,
};

struct encoded_page {
    enum page_encoding encoding;
    struct blob *input;
    struct blob *output; /* NULL if the input does not compress */
    uint64_t uses, used_ms;
};

/* A zeroed struct is a valid encoder with an empty cache. */
struct page_encoder {
    struct encoded_page results[PAGE_ENCODER_RESULTS_MAX]; /* the most recently used one is last */
    uint32_t count;
    size_t bytes;
    struct ZSTD_CCtx_s *zstd;
    uint64_t compressed; /* number of times that an input was compressed */
};

void page_encoder_close(struct page_encoder *encoder);

/* Returns the first supported encoding in `names`, or PAGE_ENCODING_NONE if there is none. */
enum page_encoding page_encoding_choose(const struct texts *names);

/* Replaces the changes of the page with their compressed form, unless compression saves little
 * space. The page borrows the compressed bytes until the next call. If the caller has a blob that
 * contains exactly the page's changes, it can pass that blob as `lender`, which saves copying and
 * comparing the changes. Otherwise `lender` is NULL. */
void page_encoder_apply(struct page_encoder *encoder, enum page_encoding encoding, uint64_t now_ms,
                        struct blob *lender, struct message_watch_page *page);

/* Frees the results that were not used for PAGE_ENCODER_KEEP_MS. */
void page_encoder_expire(struct page_encoder *encoder, uint64_t now_ms);

#endif
