/* The copy-on-write B+tree: records of key, revision and value in the order of their keys. Owner:
 * storaged.
 *
 * Keys are 1 to 1024 bytes and are compared with memcmp. Large values are stored in overflow runs
 * (page.h). A page is split if a record does not fit, and merged with a neighbour if it has
 * shrunk and both fit one page (balance.c).
 *
 * Every function returns -EBADMSG if it finds a damaged page; pager_damage says which one. A change
 * may then be incomplete in memory, so the process must exit. The file is still as the last commit
 * left it. */
#pragma once

#include "storaged/tree/pager.h"
#include "storaged/tree/record.h"

#define TREE_DEPTH_MAX 24u /* enough for 2^23 leaves even if every page has only two records */

/* The pages and slots that lead to a key, or to the place where it would be. Valid until the tree
 * changes. */
struct tree_path {
    struct page_ref refs[TREE_DEPTH_MAX]; /* from the root to the leaf */
    unsigned slots[TREE_DEPTH_MAX];
    bool found;
};

/* The paths of the last searches, which tree_search tries first. That saves most of its work while many
 * keys are changed in their order. A trail is only a guess, so the tree may change in any way. Keys
 * that begin with different bytes have different trails, for the kinds of records in the system tree. */
#define TREE_TRAILS 8u
struct tree_trails {
    struct tree_trail {
        uint32_t depth;    /* of the tree at that time; 0: there was no search */
        uint64_t reshapes; /* likewise; if the tree has more now, the references are stale */
        struct tree_path path;
    } by_first_byte[TREE_TRAILS];
};

struct tree {
    struct pager *pager;
    struct tree_trails *trails; /* NULL: every search begins at the root */
    struct page_ref root;       /* number 0: the tree has no records and no pages */
    uint32_t depth;             /* 1: the root is a leaf */
    int32_t shrinkage;          /* recently removed bytes minus added ones (balance.c) */
    uint64_t reshapes;          /* increases whenever pages are copied, split or merged */
};

struct tree tree_of(struct pager *pager, const struct tree_root *root);
struct tree_root tree_root(const struct tree *tree);
/* Gives a tree without pages a root page, which it needs before tree_put. */
void tree_begin(struct tree *tree);
/* The opposite, if the tree has no records any more. */
void tree_end(struct tree *tree);

/* Searches the key. path->found tells whether it exists. */
int tree_search(struct tree *tree, struct bytes key, struct tree_path *path);
/* Searches the key in two trees at once, which takes less time than one after the other (see
 * tree_search_many). */
int tree_search_both(struct tree *trees[2], struct bytes key, struct tree_path *paths[2]);
/* The same for a key that may be near the last one: `path` is that of the last tree_put, or of a
 * search since the last change. The nearer the key is, the faster this is. */
int tree_search_near(struct tree *tree, struct bytes key, struct tree_path *path);
/* Searches several keys at once, which is faster in a large tree. */
struct tree_search {
    struct bytes key;
    struct tree_path path;
    int code; /* the result of tree_search */
};
void tree_search_many(struct tree *tree, struct tree_search *searches, unsigned count);
/* Reads the record at the end of the path; of an overflow value, only the length and the hash. */
int tree_peek(struct tree *tree, const struct tree_path *path, struct tree_record *ret_record);
/* Reads the record with its value. */
int tree_load(struct tree *tree, const struct tree_path *path, struct tree_record *ret_record);
/* Copies the value of a record with a plain run, as pager_copy_value does. */
int tree_copy_value(struct tree *tree, const struct tree_path *path, uint8_t *into);

/* Begins to fetch the overflow value of the record `distance` slots away from the memory, if that is in
 * the same leaf. Each value has a page of its own, so the processor cannot guess the next one. */
void tree_prefetch_value(struct tree *tree, const struct tree_path *path, int distance);

/* Stores the record. `path` is the result of tree_search for its key. */
int tree_put(struct tree *tree, struct tree_path *path, const struct tree_record *record);
/* Removes the record at the end of the path, which must exist. */
int tree_remove(struct tree *tree, struct tree_path *path);
/* The record at the end of the path, which has an overflow value, loses its run, so that another
 * record can get it (record->run). tree_put or tree_remove must follow for this path. */
int tree_take_run(struct tree *tree, struct tree_path *path, struct page_ref *ret_run);

/* Sets the bit of every page that the tree reaches, including overflow runs, in a bitmap of
 * pager_pages bits. */
int tree_mark(struct tree *tree, uint8_t *bits);

/* The length of the separator between two neighbouring leaves: the shortest prefix of `right` that
 * is greater than `left`, which is the smaller key. */
size_t tree_separator_bytes(struct bytes left, struct bytes right);
