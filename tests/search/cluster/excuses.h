/* What has happened to a node, and explains an error. An excuse begins with a fault, and ends when the node
 * has recovered from it. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum excuse {
    WAS_FULL = 1,
    WAS_DEAD = 2,
    HAD_BAD_STORE = 4,
    HAD_BAD_LOG = 8,
    WAS_UNREADABLE = 16,
    WAS_REPLACED = 32,
    HAD_WRONG_CLOCK = 64,
};
#define WAS_DAMAGED (HAD_BAD_STORE | HAD_BAD_LOG)
#define STORE_FAILED (HAD_BAD_STORE | WAS_UNREADABLE)
#define LOG_FAILED (HAD_BAD_LOG | WAS_UNREADABLE)
#define MAY_REPAIR (WAS_DAMAGED | WAS_UNREADABLE)

struct node;
void excuse_begin(struct node *node, enum excuse excuse);
/* The fault is over. A task ends the excuse when the node has recovered. */
void excuse_end_later(struct node *node, enum excuse excuse);
/* How many nodes have one of these excuses. */
unsigned excused_nodes(unsigned excuses);
/* Whether a node has one of them, or has had it at this revision or later. */
bool is_excused_since(unsigned excuses, uint64_t revision);
