/* top draws the page again every second, with the ANSI sequences that all terminals of today know, on
 * the alternate screen, so that the text from before is there again afterwards. */
#include "repl/commands/functions.h"

#include "common/clock.h"
#include "repl/client/interrupt.h"
#include "repl/client/request.h"
#include "repl/commands/top/page.h"

#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#define REFRESH_MS 1000

#define SCREEN_BEGIN "\033[?1049h\033[?25l" /* alternate screen, no cursor */
#define SCREEN_END "\033[?25h\033[?1049l"
#define SCREEN_TOP "\033[H"
#define SCREEN_CLEAR_LINE "\033[K"
#define SCREEN_CLEAR_REST "\033[J"

/* ---- the terminal ---- */

struct terminal {
    bool is_screen, has_keys;
    struct termios settings;
};

static void terminal_begin(struct terminal *terminal, bool is_screen)
{
    interrupt_catch();
    terminal->is_screen = is_screen;
    terminal->has_keys = is_screen && !tcgetattr(STDIN_FILENO, &terminal->settings);
    if (terminal->has_keys) {
        struct termios settings = terminal->settings;
        settings.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
        settings.c_cc[VSUSP] = _POSIX_VDISABLE; /* Ctrl-Z would leave the terminal like this */
        settings.c_cc[VMIN] = 1;
        settings.c_cc[VTIME] = 0;
        (void)tcsetattr(STDIN_FILENO, TCSANOW, &settings);
    }
    if (is_screen)
        (void)fputs(SCREEN_BEGIN, stdout);
}

/* Returns the signal that has ended the command, or 0. */
static int terminal_end(const struct terminal *terminal)
{
    if (terminal->is_screen)
        (void)fputs(SCREEN_END, stdout);
    (void)fflush(stdout);
    if (terminal->has_keys)
        (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &terminal->settings);
    return interrupt_release();
}

/* Waits until it is time for the next page. False if the user wants to end the command. */
static bool terminal_wait(const struct terminal *terminal)
{
    struct pollfd keyboard = {.fd = terminal->has_keys ? STDIN_FILENO : -1, .events = POLLIN};
    uint64_t now_ms = clock_monotonic_ms(), until_ms = now_ms + REFRESH_MS;
    for (; !interrupt_requested && now_ms < until_ms; now_ms = clock_monotonic_ms()) {
        char key = 0;
        if (poll(&keyboard, 1, (int)(until_ms - now_ms)) > 0 &&
            (read(STDIN_FILENO, &key, 1) != 1 || key == 'q' || key == 'Q'))
            return false;
    }
    return !interrupt_requested;
}

/* ---- drawing ---- */

/* Draws as many lines and characters as there is space for. */
static bool draw(const struct buffer *page)
{
    struct display_size size = display_size();
    struct buffer screen = {0};
    const char *at = (const char *)page->bytes, *end = at + page->length;
    buffer_printf(&screen, SCREEN_TOP);
    for (unsigned row = 0; row < size.rows && at < end; row++) {
        const char *line_end = memchr(at, '\n', (size_t)(end - at));
        size_t length = (size_t)(line_end - at);
        buffer_printf(&screen, "%s" SCREEN_CLEAR_LINE, row ? "\n" : "");
        buffer_append(&screen, at, display_fit(at, length, size.columns));
        at = line_end + 1;
    }
    buffer_printf(&screen, SCREEN_CLEAR_REST);
    bool is_written = display_write(&screen);
    buffer_free(&screen);
    return is_written;
}

/* On a terminal, until the user ends it; otherwise one page. */
static int show(const struct invocation *invocation, struct nodes *nodes)
{
    struct terminal terminal;
    struct buffer page = {0};
    bool is_screen = invocation->session->display.out_is_terminal, goes_on = true;
    terminal_begin(&terminal, is_screen);
    nodes_ask(nodes);
    while (goes_on && is_screen) {
        page.length = 0;
        page_append(nodes, display_size(), &page);
        goes_on = draw(&page) && terminal_wait(&terminal);
        if (goes_on)
            nodes_ask(nodes);
    }
    if (!is_screen && terminal_wait(&terminal)) {
        nodes_ask(nodes);
        page_append(nodes, (struct display_size){UINT_MAX, UINT_MAX}, &page);
    }
    int stopped = terminal_end(&terminal);
    if (stopped && stopped != SIGINT)
        (void)raise(stopped);
    return print_result(invocation, is_screen ? &(struct buffer){0} : &page);
}

int command_top(const struct invocation *invocation)
{
    struct client *client = &invocation->session->client;
    struct client_request request = {.method = "GET", .path = "/raft/config"};
    struct nodes nodes;
    int exit_code = request_run(invocation, &request);
    if (exit_code)
        return exit_code;
    cJSON *configuration = client_json(&client->answer);
    if (!cJSON_GetArraySize(cJSON_GetObjectItemCaseSensitive(configuration, "servers"))) {
        const char *message = json_get_text(json_get(configuration, "snapshot"), "message");
        exit_code =
            FAIL(invocation, EXIT_CODE_FAILURE, "this node does not belong to a cluster yet%s%s",
                 message[0] ? "; " : "", message);
        cJSON_Delete(configuration);
        return exit_code;
    }
    nodes_open(&nodes, invocation->options, configuration, client->preferred);
    exit_code = show(invocation, &nodes);
    nodes_close(&nodes);
    return exit_code;
}
