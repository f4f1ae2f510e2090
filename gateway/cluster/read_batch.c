#include "gateway/cluster/read_batch.h"

bool read_batch_join(struct read_batches *batches, struct read_batch_member *member,
                     struct span name)
{
    member->next = NULL;
    member->last = member;
    pthread_mutex_lock(&batches->lock);
    struct read_batch_member *first = hash_table_find(&batches->open, name);
    if (first != NULL) {
        first->last->next = member;
        first->last = member;
    } else {
        hash_table_add(&batches->open, &member->link, name, member);
    }
    pthread_mutex_unlock(&batches->lock);
    return first == NULL;
}

void read_batch_close(struct read_batches *batches, struct read_batch_member *first)
{
    pthread_mutex_lock(&batches->lock);
    hash_table_remove(&batches->open, &first->link);
    pthread_mutex_unlock(&batches->lock);
}
