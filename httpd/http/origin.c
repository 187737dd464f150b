/* A browser runs the scripts of hostile pages on machines that can reach the node. Two attacks
 * follow, and each has a check:
 *
 * - DNS rebinding: evil.example points its DNS record at the node's address. For the browser, page
 *   and node then have the same origin, so the page can read and write everything. Its requests
 *   still say "Host: evil.example". Therefore Host must be an IP address, for which no browser asks
 *   DNS, or a name that belongs to this node. The shell and the other nodes may use any name,
 *   because they send a header that no page can send (client_header.h). The machine's name is the
 *   one that it had when the process started: a hostile network could give it another one (DHCP).
 * - Cross-site requests: a page sends a request to the node's own name, for example a POST with a
 *   text/plain body. The page cannot read the answer, but the request would be carried out.
 *   Browsers mark such requests with Sec-Fetch-Site. Older browsers do not, and neither does any
 *   over plain HTTP to other hosts than localhost, but a POST always has Origin.
 *
 * A proxy may replace Host, as nginx does by default, so that it differs from the Origin of the
 * console. A page of another origin cannot send the console's header X-Conure-Page, because that
 * needs a CORS preflight, which no node grants. After DNS rebinding it can, so Origin must then pass
 * the check for Host, unless the browser has verified the name with the proxy's certificate. */
#include "httpd/http/origin.h"

#include "httpd/http/certificate.h"

#include <string.h>
#include <strings.h>

/* ---- Host ---- */

/* How long the name at the beginning of `text` is, without the port, and without the dot that may
 * end a fully qualified name. */
static size_t name_length(const char *text)
{
    size_t length = strcspn(text, ": \t");
    return length > 0 && text[length - 1] == '.' ? length - 1 : length;
}

static bool is_same_name(const char *a, const char *b)
{
    size_t length = name_length(a);
    return length == name_length(b) && !strncasecmp(a, b, length);
}

/* Browsers take a host of digits and dots for an IPv4 address and do not look it up in DNS. An
 * empty Host is accepted too, because no browser sends it. */
static bool is_address(const char *host)
{
    return host[0] == '[' || strspn(host, "0123456789.") >= name_length(host);
}

/* The names that the operator has given to this node, and the name of the machine. */
static bool is_own_name(const struct config *config, const char *machine_name, const char *host)
{
    const char *const names[] = {"localhost", config->http_address.host,
                                 config->http_advertise_address.host, config->etcd_address.host,
                                 machine_name};
    for (unsigned i = 0; i < sizeof(names) / sizeof(*names); i++)
        if (is_same_name(names[i], host))
            return true;
    for (unsigned i = 0; i < config->http_hosts_count; i++)
        if (is_same_name(config->http_hosts[i], host))
            return true;
    return certificate_has_name(host, name_length(host));
}

/* ---- Origin and Sec-Fetch-Site ---- */

static bool is_text(const char *value, const char *text)
{
    return value && !strcmp(value, text);
}

/* "null" is the origin of sandboxed frames and local files, which anybody can make. */
static bool is_same_origin(const char *origin, const char *host)
{
    const char *authority = strstr(origin, "://");
    return authority && host && !strcasecmp(authority + strlen("://"), host);
}

static bool begins_with(const char *text, const char *prefix)
{
    return text && !strncmp(text, prefix, strlen(prefix));
}

/* The name and port in Origin, if the request is the console's. */
static const char *console_host(const struct head *head)
{
    const char *authority = head->page && head->origin ? strstr(head->origin, "://") : NULL;
    return authority && authority[strlen("://")] ? authority + strlen("://") : NULL;
}

/* Browsers request scripts with Origin, and a page cannot add a header. These files are public. */
static bool is_console_file(const struct head *head, const char *method)
{
    return !strcmp(method, "GET") && begins_with(head->target, "/console/");
}

static bool is_by_other_page(const struct head *head, const char *method)
{
    const char *site = head->fetch_site;
    if (site && strcmp(site, "same-origin") && strcmp(site, "none"))
        return true;
    return head->origin && !is_same_origin(head->origin, head->host) && !console_host(head) &&
           !is_console_file(head, method);
}

static bool is_verified_by_tls(const struct head *head)
{
    return begins_with(head->origin, "https://") && is_text(head->fetch_site, "same-origin");
}

/* A person has followed a link on another site, for example to /status from a dashboard or a chat.
 * This is allowed: a GET changes nothing, and the other site does not see the answer, because the
 * browser shows it in place of the page. */
static bool is_followed_link(const struct head *head, const char *method)
{
    return !strcmp(method, "GET") && !head->origin && is_text(head->fetch_mode, "navigate") &&
           is_text(head->fetch_dest, "document");
}

/* A GET of a page for its own origin over plain HTTP has only Accept-Language, which a page can
 * change but not remove. The fetch() of Node.js has it too, but unlike any browser sends
 * Sec-Fetch-Mode without Sec-Fetch-Site. */
static bool is_by_browser(const struct head *head, const char *method)
{
    return head->origin || head->fetch_site ||
           (strcmp(method, "POST") && head->accept_language && !head->fetch_mode);
}

static int check_name(const struct config *config, const char *machine_name, const char *host,
                      struct problem *problem)
{
    if (!host || is_address(host) || is_own_name(config, machine_name, host))
        return 0;
    return problem_set(problem, HTTP_MISDIRECTED_REQUEST,
                       "this node is not known as '%.*s': add the name to http_hosts in its "
                       "configuration, or use an IP address",
                       (int)(name_length(host) < 100 ? name_length(host) : 100), host);
}

int origin_check(const struct config *config, const char *machine_name, bool programs_use_any_name,
                 const struct head *head, const char *method, struct problem *problem)
{
    bool is_program = head->program || (programs_use_any_name && !is_by_browser(head, method));
    if (!is_program && check_name(config, machine_name, head->host, problem))
        return (int)problem->status;
    if (is_by_other_page(head, method) && !is_followed_link(head, method))
        return problem_set(problem, HTTP_FORBIDDEN,
                           "web pages of another origin may not send requests to this node");
    return is_verified_by_tls(head) ? 0
                                    : check_name(config, machine_name, console_host(head), problem);
}
