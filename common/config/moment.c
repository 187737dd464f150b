#include "common/config/moment.h"

#include "common/clock.h"
#include "common/config/config.h"
#include "common/text.h"

#include <ctype.h>
#include <stdckdint.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define ZONE_HOURS_MAX 14

static const char *skip_space(const char *at)
{
    while (*at == ' ')
        at++;
    return at;
}

/* Digits after a point; more than three are ignored. */
static const char *parse_fraction(const char *at, uint64_t *ret_ms)
{
    uint64_t unit = 100;
    *ret_ms = 0;
    if (*at != '.' || !isdigit((unsigned char)at[1]))
        return at;
    for (at++; isdigit((unsigned char)*at); at++) {
        *ret_ms += unit * (uint64_t)(*at - '0');
        unit /= 10;
    }
    return at;
}

/* 01:00, 0100, or 01 after a sign. */
static bool parse_offset(const char *at, bool has_sign, int *ret_seconds)
{
    int hours, minutes = 0, end = 0;
    bool is_read = sscanf(at, "%2d:%2d%n", &hours, &minutes, &end) == 2 ||
                   sscanf(at, "%2d%2d%n", &hours, &minutes, &end) == 2 ||
                   (has_sign && strlen(at) == 2 && sscanf(at, "%2d%n", &hours, &end) == 1);
    if (!isdigit((unsigned char)*at) || !is_read || at[end] || hours > ZONE_HOURS_MAX ||
        minutes < 0 || minutes > 59)
        return false;
    *ret_seconds = (hours * 60 + minutes) * 60;
    return true;
}

/* Z, an offset or nothing, which means the time zone of this machine. In a URL, '+' stands for a space,
 * so the sign may be missing. Returns false if it is something else. */
static bool parse_zone(const char *at, struct tm *parts, time_t *ret_seconds)
{
    int offset;
    bool is_after_space = *at == ' ';
    at = skip_space(at);
    if (!*at) {
        parts->tm_isdst = -1;
        *ret_seconds = mktime(parts);
        return true;
    }
    *ret_seconds = timegm(parts);
    if (!strcmp(at, "Z") || !strcmp(at, "UTC"))
        return true;
    bool is_west = *at == '-', has_sign = is_west || *at == '+';
    if ((!has_sign && !is_after_space) || !parse_offset(at + has_sign, has_sign, &offset))
        return false;
    *ret_seconds -= is_west ? -offset : offset;
    return true;
}

/* strptime accepts impossible days such as 2026-02-30, which mktime changes to another day. */
static bool is_real(const struct tm *before, const struct tm *after)
{
    return before->tm_mday == after->tm_mday && before->tm_mon == after->tm_mon;
}

static bool parse_time(const char *text, uint64_t *ret_ms)
{
    struct tm parts = {0}, day;
    uint64_t fraction_ms;
    time_t seconds;
    const char *at = strptime(text, "%Y-%m-%d", &parts);
    if (!at || (*at != ' ' && *at != 'T'))
        return false;
    at = strptime(skip_space(at + 1), "%H:%M", &parts);
    if (at && *at == ':')
        at = strptime(at, ":%S", &parts);
    if (!at)
        return false;
    day = parts;
    (void)timegm(&day);
    at = parse_fraction(at, &fraction_ms);
    if (!is_real(&parts, &day) || !parse_zone(at, &parts, &seconds) || seconds < 0)
        return false;
    *ret_ms = (uint64_t)seconds * 1000 + fraction_ms;
    return true;
}

static bool parse_age(const char *text, uint64_t *ret_ms)
{
    uint64_t age_ms;
    if (config_parse_duration_ms(text, &age_ms, NULL))
        return false;
    return !ckd_sub(ret_ms, clock_wall_ms(), age_ms);
}

bool moment_parse(const char *text, struct moment *ret_moment)
{
    struct moment moment = {.kind = MOMENT_TIME};
    if (text_read_number(text, strlen(text), &moment.value))
        moment.kind = MOMENT_REVISION;
    else if (!parse_time(text, &moment.value) && !parse_age(text, &moment.value))
        return false;
    *ret_moment = moment;
    return true;
}

void moment_format(uint64_t time_ms, char into[MOMENT_BYTES])
{
    time_t seconds = (time_t)(time_ms / 1000);
    struct tm parts;
    localtime_r(&seconds, &parts);
    strftime(into, MOMENT_BYTES, "%Y-%m-%d %H:%M:%S", &parts);
}
