#include "client/private.h"

#include "client/c/handle/client.h"

void seen_forget(struct ca *ca)
{
    ca->seen = 0;
}

void seen_forget_stale(struct ca *ca)
{
    ca->is_stale = false;
}
