#include "client/private.h"

#include "client/c/client.h"

void seen_forget(struct ca *ca)
{
    ca->seen = 0;
}
