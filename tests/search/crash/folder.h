/* Folders of a test in memory (/dev/shm, otherwise TMPDIR or /tmp). An error ends the test. Owner:
 * tests/search/crash. */
#pragma once

#define FOLDER_PATH_BYTES 256u

/* Create and remove the folder that contains all others. */
void folder_begin(void);
void folder_end(void);
/* Returns the path of the folder of this kind with this number. */
void folder_name(char path[FOLDER_PATH_BYTES], const char *kind, unsigned number);
/* Creates an empty folder; if it is `live`, with an empty folder raft/. */
void folder_make(const char *path);
void folder_remove(const char *path);
/* Copies the files of the working directory, and those in raft/, to a new folder. */
void folder_copy_here(const char *path);
void folder_enter(const char *path, char ret_here[FOLDER_PATH_BYTES]);
void folder_leave(const char *here);

/* Every call that changes a file fails with -EROFS until folder_guard_end, which returns the number
 * of these calls. folder_guard_begin returns 0. */
unsigned long folder_guard_begin(void);
unsigned long folder_guard_end(void);
