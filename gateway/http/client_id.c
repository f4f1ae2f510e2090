#include "gateway/http/client_id.h"

#include <gnutls/gnutls.h>
#include <microhttpd.h>
#include <netinet/in.h>

static uint64_t id_of_hash(const uint8_t hash[HASH_SIZE])
{
    uint64_t id;
    memcpy(&id, hash, sizeof id);
    return id;
}

static uint64_t id_of_bytes(struct span bytes)
{
    struct hash_state state;
    uint8_t hash[HASH_SIZE];
    hash_begin(&state);
    hash_add(&state, bytes);
    hash_end(&state, hash);
    return id_of_hash(hash);
}

uint64_t client_id_of_token(const struct rights *rights)
{
    return rights->is_signed ? id_of_bytes(SPAN_TEXT(rights->name)) : id_of_hash(rights->hash);
}

uint64_t client_id_of_certificate(struct MHD_Connection *connection)
{
    unsigned count;
    const gnutls_datum_t *chain = gnutls_certificate_get_peers(
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_GNUTLS_SESSION)->tls_session,
        &count);
    return id_of_bytes(SPAN(chain->data, chain->size));
}

uint64_t client_id_of_address(struct MHD_Connection *connection)
{
    const struct sockaddr *address =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr;
    const struct sockaddr_in *v4 = (const void *)address;
    const struct sockaddr_in6 *v6 = (const void *)address;
    if (address->sa_family == AF_INET)
        return id_of_bytes(SPAN(&v4->sin_addr, sizeof v4->sin_addr));
    return id_of_bytes(SPAN(&v6->sin6_addr, IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr) ? 16 : 8));
}
