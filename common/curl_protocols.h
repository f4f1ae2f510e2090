/* curl_protocols.h - includes libcurl, and names the options that restrict its protocols.
 *
 * libcurl 7.85 added options that take a string, and deprecated those that take a bit mask. */
#ifndef COMMON_CURL_PROTOCOLS_H
#define COMMON_CURL_PROTOCOLS_H

#include <curl/curl.h>

#if CURL_AT_LEAST_VERSION(7, 85, 0)
#define ALLOW_PROTOCOLS         CURLOPT_PROTOCOLS_STR
#define ALLOW_REDIRECTS_TO      CURLOPT_REDIR_PROTOCOLS_STR
#define PROTOCOLS_HTTPS         "https"
#define PROTOCOLS_WEB           "http,https"
#define PROTOCOLS_WEB_AND_FILES "http,https,file"
#else
#define ALLOW_PROTOCOLS         CURLOPT_PROTOCOLS
#define ALLOW_REDIRECTS_TO      CURLOPT_REDIR_PROTOCOLS
#define PROTOCOLS_HTTPS         ((long)CURLPROTO_HTTPS)
#define PROTOCOLS_WEB           ((long)(CURLPROTO_HTTP | CURLPROTO_HTTPS))
#define PROTOCOLS_WEB_AND_FILES (PROTOCOLS_WEB | CURLPROTO_FILE)
#endif

#endif
