#include "httpd/http/http2_additions.h"

#include <dlfcn.h>
#include <stdbool.h>

const struct http2_additions *http2_additions(void)
{
    static struct http2_additions found;
    static bool has_searched;
    if (has_searched)
        return &found;
    has_searched = true;
    *(void **)&found.set_max_continuations =
        dlsym(RTLD_DEFAULT, "nghttp2_option_set_max_continuations");
    *(void **)&found.set_reset_limit =
        dlsym(RTLD_DEFAULT, "nghttp2_option_set_stream_reset_rate_limit");
    *(void **)&found.set_glitch_limit = dlsym(RTLD_DEFAULT, "nghttp2_option_set_glitch_rate_limit");
    *(void **)&found.set_max_queue_size =
        dlsym(RTLD_DEFAULT, "nghttp2_option_set_max_outbound_queue_size");
    return &found;
}
