// See locks.h. A lock travels as text: "flock OPERATION", or "range TYPE START LENGTH".
#include "locks.h"

#include <sys/file.h>

#include "../files/volumes.h"

struct LockedFile {
  /** It holds the foreign locks, so whatever conflicts with it is the container's own. */
  Fd probe;
  int foreignFlock = LOCK_UN;
  bool hasForeignLocks = false;
  vector<string> published{};
};

/** By handle. */
static std::map<long, LockedFile> lockedFiles;

static LockedFile &watchLocks(const VolumeFile &file) {
  if (!lockedFiles.contains(file.handle)) lockedFiles[file.handle] = {file.openCopy()};
  locksMayHaveChanged = true;
  return lockedFiles[file.handle];
}

long lockFile(Thread &thread, int fd, int command, bool waits) {
  Location place = locateDescriptor(thread, fd);
  // A real lock there would be shared with other runs, and with the user's own programs.
  if (place.isOfComputer()) return 0;
  if (const VolumeFile *file = volumeFileOf(place.status)) watchLocks(*file);
  if (!waits) return passThrough;
  long result = runOwnCall(thread, 1, command);
  if (result != -EAGAIN) return result;
  scheduleRetry(thread);
  return parkRestartably(thread);
}

/** F_OFD_GETLK names only one conflicting lock, so the ranges on both sides of it are searched again. */
static void findRangeLocks(int probe, long start, long end, vector<string> &found) {
  struct flock range = {F_WRLCK, SEEK_SET, start, end - start, 0};
  if (start >= end || fcntl(probe, F_OFD_GETLK, &range) != 0 || range.l_type == F_UNLCK) return;
  found.push_back(formatted("range %d %ld %ld", range.l_type, range.l_start, range.l_len));
  findRangeLocks(probe, start, range.l_start, found);
  if (range.l_len > 0) findRangeLocks(probe, range.l_start + range.l_len, end, found);
}

/** Finds them by trying to lock the file, which is simpler than following every close, fork and exit. */
static vector<string> ownLocks(const LockedFile &file) {
  vector<string> found;
  if (flock(file.probe, LOCK_EX | LOCK_NB) != 0) {
    found.push_back(formatted("flock %d", flock(file.probe, LOCK_SH | LOCK_NB) == 0 ? LOCK_SH : LOCK_EX));
  }
  flock(file.probe, file.foreignFlock | LOCK_NB);
  findRangeLocks(file.probe, 0, LONG_MAX, found);
  return found;
}

void publishLocks() {
  if (!std::exchange(locksMayHaveChanged, false)) return;
  std::erase_if(lockedFiles, [](const auto &entry) { return !volumeFileByHandle(entry.first); });
  for (auto &[handle, file] : lockedFiles) {
    auto locks = ownLocks(file);
    if (locks != file.published) kernel::notify({"holdsLocks", handle, locks});
    file.published = locks;
  }
  std::erase_if(lockedFiles,
                [](const auto &entry) { return entry.second.published.empty() && !entry.second.hasForeignLocks; });
}

void holdForeignLocks(long handle, const vector<string> &locks) {
  const VolumeFile *volumeFile = volumeFileByHandle(handle);
  if (!volumeFile) return;
  LockedFile &file = watchLocks(*volumeFile);
  // Closing the old probe releases all the foreign locks that it held.
  file.probe = volumeFile->openCopy();
  file.foreignFlock = LOCK_UN;
  file.hasForeignLocks = !locks.empty();
  for (const string &lock : locks) {
    struct flock range {};
    if (sscanf(lock.c_str(), "flock %d", &file.foreignFlock) == 1) {
      flock(file.probe, file.foreignFlock | LOCK_NB);
    } else if (sscanf(lock.c_str(), "range %hd %ld %ld", &range.l_type, &range.l_start, &range.l_len) == 3) {
      fcntl(file.probe, F_OFD_SETLK, &range);
    }
  }
}
