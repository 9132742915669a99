// See inodes.h.
#include "inodes.h"

#include <linux/capability.h>

#include "../calls/clocks.h"
#include "kept-layer.h"

/** Deleted files count too, because they may still be open. */
constexpr size_t knownInodesMax = 2'000'000;

static Inode &inodeAt(InodeKey key) {
  static std::map<InodeKey, Inode> inodes;
  if (inodes.size() > knownInodesMax) giveUp("has outgrown the simulator's limit on files");
  return inodes[key];
}

Inode &inodeOf(const struct stat &status) {
  Inode &inode = inodeAt(keyOf(status));
  if (inode.modifiedAt) return inode;
  bool isStored = S_ISREG(status.st_mode) || S_ISDIR(status.st_mode) || S_ISLNK(status.st_mode);
  bool isOfImage = isStored && status.st_nlink > 0 && status.st_dev != stageDevice && status.st_dev != procDevice;
  inode.modifiedAt = isOfImage ? toNanoseconds({status.st_mtime, 0}) : containerCreatedAt;
  return inode;
}

/** Numbers are handed out in the order in which programs first see the files. */
ino_t shownInodeNumber(InodeKey key) {
  static ino_t last = 1;
  // The real numbers in /proc change whenever the computer drops its caches.
  if (key.first == procDevice) return 1;
  Inode &inode = inodeAt(key);
  if (inode.number == 0) inode.number = ++last;
  return inode.number;
}

/**
 * Replaces whatever depends on the computer's file system: devices, numbers, times, blocks and the sizes of folders.
 */
struct stat shownStatus(struct stat real) {
  const Inode &inode = inodeOf(real);
  struct stat shown = real;
  shown.st_dev = inode.volumeDevice.value_or(real.st_dev == stageDevice ? 2 : 1);
  shown.st_ino = shownInodeNumber(keyOf(real));
  shown.st_mode |= inode.setIdBits;
  shown.st_uid = inode.uid;
  shown.st_gid = inode.gid;
  shown.st_mtim = toTimespec(*inode.modifiedAt);
  shown.st_ctim = toTimespec(inode.changedAt.value_or(*inode.modifiedAt));
  shown.st_atim = toTimespec(inode.accessedAt.value_or(*inode.modifiedAt));
  if (S_ISDIR(real.st_mode)) shown.st_size = pageBytes;
  if (real.st_dev == procDevice) {
    shown.st_dev = 3;
    shown.st_size = 0;
    // The links of /proc itself count the computer's processes.
    if (real.st_ino == 1) shown.st_nlink = 2;
  }
  shown.st_blksize = pageBytes;
  shown.st_blocks = shown.st_size / 512 + (shown.st_size % 512 != 0);
  return shown;
}

void touchInode(const struct stat &status) {
  Inode &inode = inodeOf(status);
  inode.modifiedAt = kernel::fileTime;
  inode.changedAt.reset();
}

void touchAttributes(const struct stat &status) { inodeOf(status).changedAt = kernel::fileTime; }

void copyToUpperLayer(Location &place) {
  if (place.status.st_dev == stageDevice) return;
  Inode before = inodeOf(place.status);
  // Setting the times makes overlayfs copy the file up. The copy may have another inode, which gets the old attributes.
  timespec unchanged[] = {place.status.st_atim, place.status.st_mtim};
  orFail(utimensat(AT_FDCWD, place.path.c_str(), unchanged, place.followFlag()));
  orFail(fstatat(AT_FDCWD, place.path.c_str(), &place.status, place.followFlag()));
  inodeOf(place.status) = before;
}

void copyUp(Location &place) {
  copyToUpperLayer(place);
  place = adoptIntoKeptLayer(place);
}

/** Pipes and the files of /proc belong to whoever can reach them. */
static bool hasOwner(const struct stat &status) {
  return !S_ISFIFO(status.st_mode) && status.st_dev != procDevice && status.st_nlink > 0;
}

bool mayAccess(const Credentials &who, const struct stat &status, int wanted) {
  if (who.can(CAP_DAC_OVERRIDE) || !hasOwner(status)) return true;
  const Inode &inode = inodeOf(status);
  int granted = status.st_mode;
  if (who.user.effective == inode.uid) granted >>= 6;
  else if (who.isInGroup(inode.gid)) granted >>= 3;
  return (granted & wanted) == wanted;
}

bool isOwner(const Credentials &who, const struct stat &status) {
  return who.can(CAP_FOWNER) || !hasOwner(status) || who.user.effective == inodeOf(status).uid;
}
