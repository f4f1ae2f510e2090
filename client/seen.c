#include "client/seen.h"

#include "client/client.h"

void seen_forget(struct ca *ca)
{
    ca->seen = 0;
}
