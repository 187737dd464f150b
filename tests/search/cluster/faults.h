/* The faults of a run. Each seed uses its own subset of the table in faults.c. */
#pragma once

#include "tests/search/cluster/nodes.h"

extern unsigned faults_count;

/* Injects faults until then. Afterwards, they all end. */
void faults_inject(uint64_t until_us);
/* Begins the fault with this name in the table. It lasts until faults_end. */
void faults_begin(const char *name, struct node *node, enum daemon daemon);
/* Whether the members may have changed, so that the operator must complete the cluster first. */
bool faults_have_changed_members(void);
/* Gives one node a fault that lasts until faults_end, and returns the node after this time. Of two
 * nodes that cannot reach each other, it is one that does not lead. */
struct node *faults_break_one_node(uint64_t settle_us);
void faults_end(void);
/* drills.c: instead of faults_inject, one fault after the other. */
void drills_run(void);
/* disk_drills.c: the same for power losses, damage and read errors. */
void disk_drills_run(void);
/* replacements.c: the same for machines that die, and are replaced under new node ids. */
void replacements_run(void);
/* restarts.c: two daemons of the node restart within milliseconds, while requests are held. It needs restarts_run. */
void restarts_aim(struct node *node, bool only_reads);
/* Several of these before the clients start: first with reads only, and then with writes. */
void restarts_run(void);
/* disturbances.c: packets or CPUs are late for a while, and writes must still succeed. */
void disturbances_run(void);
/* slowness.c: all nodes are slow for a while, and must make progress. */
void slowness_run(void);
/* All nodes but one lose their data while that one is unreachable. */
void faults_cause_disaster(void);
