/* txid.c - a page of random bytes, which the kernel clears in the child of a fork. */
#include "client/c/handle/txid.h"

#include "common/clock.h"

#include <string.h>
#include <sys/mman.h>

enum { PAGE_SIZE = 4096, POOL_SIZE = PAGE_SIZE - 8 };

struct txid_pool {
    uint64_t left; /* 0 in a cleared page */
    uint8_t bytes[POOL_SIZE];
};

struct txid_pool *txid_open(void)
{
    void *page = mmap(NULL, PAGE_SIZE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (page == MAP_FAILED)
        return NULL;
    /* qemu-user accepts any advice and ignores it. A child would then repeat its parent's ids. */
    if (madvise(page, PAGE_SIZE, -1) != 0 && madvise(page, PAGE_SIZE, MADV_WIPEONFORK) == 0)
        return page;
    munmap(page, PAGE_SIZE);
    return NULL;
}

void txid_close(struct txid_pool *pool)
{
    if (pool != NULL)
        munmap(pool, PAGE_SIZE);
}

void txid_draw(struct txid_pool *pool, uint8_t *txid, size_t size)
{
    if (pool == NULL || size > POOL_SIZE) {
        random_fill(txid, size);
        return;
    }
    if (pool->left < size) {
        random_fill(pool->bytes, POOL_SIZE);
        pool->left = POOL_SIZE;
    }
    pool->left -= size;
    memcpy(txid, pool->bytes + pool->left, size);
}
