// Memory mappings. A store to a mapped file makes no system call, so changed pages are found by comparing.
#pragma once

#include "../files/volumes.h"
#include "blocking.h"

/** These hand changed pages to the simulated volume as unsynced writes. */
void writeMappedPages(const VolumeFile &file, long start = 0, long end = LONG_MAX);
void writeAllMappedPages();
/** Before each wait: for files that are shared or no longer mapped, and now and then for all. Returns when that is due.
 */
Nanoseconds writeBackMappings();
/** Asks which mapped files other containers can see. */
void recheckSharing();
/** This range of the simulated file has been changed in another way. */
void forgetMappedPages(const VolumeFile &file, long start, long end);
void truncateMappedPages(const VolumeFile &file, long size);
/** Whether its pages are compared. That includes a file that has only just been unmapped. */
bool isWatchedForStores(const VolumeFile &file);
/** Takes over another container's changes from this offset on, and keeps the program's own stores to other pages. */
void mergeMappedPages(const VolumeFile &file, long from, long size);

long mapMemory(Thread &thread, int protection, int flags, int fd);
/** Call it before a system call unmaps, moves, replaces or protects this range. */
void noteRemapping(Process &process, Address start, size_t length);
/** Also when its program ends. */
long unmapMemory(const Process &process);
long makeWritable(Thread &thread, Address start, size_t length);
long syncMapping(Thread &thread, Address start, size_t length, int flags);
long adviseOnMemory(Thread &thread, int advice);
long getResidentPages(Thread &thread, size_t length, Address to);
