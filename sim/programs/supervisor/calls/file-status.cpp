// See file-status.h.
#include "file-status.h"

#include <dirent.h>
#include <linux/capability.h>
#include <linux/magic.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>

#include "../dispatch.h"
#include "../files/inodes.h"
#include "../files/proc.h"
#include "../files/volumes.h"
#include "../setup.h"
#include "../watchdog.h"
#include "clocks.h"

long getStatus(Thread &thread, const Location &place, Address to) {
  if (place.exists()) store(thread, to, shownStatus(place.status));
  return -place.error;
}

static statx_timestamp toStatxTime(timespec time) { return {time.tv_sec, static_cast<uint32_t>(time.tv_nsec), 0}; }

long getExtendedStatus(Thread &thread, const Location &place, Address to) {
  if (!place.exists()) return -place.error;
  struct stat shown = shownStatus(place.status);
  struct statx status {};
  status.stx_mask = STATX_BASIC_STATS;
  status.stx_blksize = shown.st_blksize;
  status.stx_nlink = shown.st_nlink;
  status.stx_uid = shown.st_uid;
  status.stx_gid = shown.st_gid;
  status.stx_mode = shown.st_mode;
  status.stx_ino = shown.st_ino;
  status.stx_size = shown.st_size;
  status.stx_blocks = shown.st_blocks;
  status.stx_atime = toStatxTime(shown.st_atim);
  status.stx_ctime = toStatxTime(shown.st_ctim);
  status.stx_mtime = toStatxTime(shown.st_mtim);
  status.stx_rdev_major = major(shown.st_rdev);
  status.stx_rdev_minor = minor(shown.st_rdev);
  status.stx_dev_minor = minor(shown.st_dev);
  store(thread, to, status);
  return 0;
}

/** A volume shows the simulated disk's space. Anything else is half of 16 GiB, whatever the computer has. */
long getSpace(Thread &thread, const Location &place, Address to) {
  struct statfs space {};
  orFail(statfs(place.required().path.c_str(), &space));
  space.f_fsid = {};
  space.f_bsize = pageBytes;
  space.f_frsize = pageBytes;
  space.f_blocks = (16L << 30) / pageBytes;
  space.f_bfree = space.f_blocks / 2;
  space.f_files = 1 << 20;
  space.f_ffree = space.f_files / 2;
  if (const VolumeFile *file = volumeFileOf(place.status)) {
    Value bytes = kernel::call({"space", simulatedPath(*file)});
    space.f_type = EXT4_SUPER_MAGIC;
    space.f_blocks = bytes[0].integer() / pageBytes;
    space.f_bfree = bytes[1].integer() / pageBytes;
  }
  if (setup.memoryExcessBytes && place.path.starts_with("/sys/fs/cgroup")) space.f_type = CGROUP2_SUPER_MAGIC;
  space.f_bavail = space.f_bfree;
  store(thread, to, space);
  return 0;
}

long checkAccess(Thread &thread, const Location &place, int wanted, int flags) {
  if (wanted & ~(R_OK | W_OK | X_OK)) return -EINVAL;
  if (!place.exists()) return -place.error;
  // Unless the flag says otherwise, access(2) checks the real ids.
  Credentials who = thread.credentials;
  if (!(flags & AT_EACCESS)) {
    who.user.effective = who.user.real;
    who.group.effective = who.group.real;
    who.effective = who.user.real == 0 ? who.permitted : 0;
  }
  return mayAccess(who, place.status, wanted) ? passThrough : -EACCES;
}

long readLink(Thread &thread, const Location &place, Address to, int size) {
  if (place.status.st_dev != procDevice || !S_ISLNK(place.status.st_mode) || size <= 0) return passThrough;
  return Buffers(to, size).scatter(thread, 0, procLinkTarget(thread, place));
}

/** Replaces the entries' inode numbers with those that stat shows. */
long listFolder(Thread &thread, int fd, Address to, unsigned size) {
  auto descriptor = descriptorOf(thread, fd);
  WatchdogPause pause;
  string entries(std::min<size_t>(size, chunkBytes), 0);
  entries.resize(orFail(getdents64(descriptor->copy, entries.data(), entries.size())));
  for (size_t offset = 0; offset < entries.size();) {
    auto entry = fromBytes<dirent64>(entries.substr(offset, offsetof(dirent64, d_name)));
    entries.replace(offset, sizeof entry.d_ino, bytesOf(shownInodeNumber({descriptor->status.st_dev, entry.d_ino})));
    offset += entry.d_reclen;
  }
  storeBytes(thread, to, entries);
  return entries.size();
}

/** Returns the file on a volume, if its attributes are kept there. */
static const VolumeFile *prepareAttributeChange(Location &place) {
  if (place.isOnReadOnlyMount()) fail(EROFS);
  copyUp(place);
  touchAttributes(place.status);
  return S_ISLNK(place.status.st_mode) ? nullptr : volumeFileOf(place.status);
}

/** A device is the computer's own. Programs that log to /dev/null expect to change it, so that only seems to work. */
static bool isDevice(const Location &place) { return S_ISCHR(place.required().status.st_mode); }

static long setMode(Location &place, mode_t mode) {
  if (const VolumeFile *file = prepareAttributeChange(place))
    kernel::call({"setAttributes", file->handle, mode & ALLPERMS, {}});
  inodeOf(place.status).setIdBits = 0;
  return orFail(chmod(place.path.c_str(), mode & ALLPERMS));
}

long changeMode(Thread &thread, Location place, mode_t mode) {
  if (!isOwner(thread.credentials, place.required().status)) return -EPERM;
  if (S_ISLNK(place.status.st_mode)) return -EOPNOTSUPP;
  if (isDevice(place)) return 0;
  return setMode(place, mode);
}

long changeOwner(Thread &thread, Location place, uid_t uid, gid_t gid) {
  const Credentials &who = thread.credentials;
  const Inode before = inodeOf(place.required().status);
  if (uid == unchangedId && gid == unchangedId) return 0;
  if (uid == unchangedId) uid = before.uid;
  if (gid == unchangedId) gid = before.gid;
  bool staysOwn = isOwner(who, place.status) && uid == before.uid && (gid == before.gid || who.isInGroup(gid));
  if (!staysOwn && !who.can(CAP_CHOWN)) return -EPERM;
  if (isDevice(place)) return 0;
  if (const VolumeFile *file = prepareAttributeChange(place)) kernel::notify({"setOwner", file->handle, uid, gid});
  inodeOf(place.status).uid = uid;
  inodeOf(place.status).gid = gid;
  // A program doesn't keep its privileges for a new owner.
  mode_t mode = place.status.st_mode | before.setIdBits;
  mode_t lost = (mode & S_IXGRP) ? S_ISUID | S_ISGID : S_ISUID;
  return S_ISREG(mode) && (mode & lost) ? setMode(place, mode & ~lost) : 0;
}

long setExtendedAttribute(Thread &thread, Address name) {
  // Programs such as cp try the system's attributes, and do without them.
  return loadPath(thread, name).starts_with("user.") ? deny("setxattr", ENOTSUP) : -ENOTSUP;
}

/** Nothing if the time is to stay. */
static std::optional<Nanoseconds> loadFileTime(const Thread &thread, Address times, int index, TimeUnit unit) {
  if (!times) return kernel::fileTime;
  if (unit == TimeUnit::Seconds) return toNanoseconds({loadArray<time_t>(thread, times, 2)[index], 0});
  if (unit == TimeUnit::Microseconds) return fromTimeval(loadArray<timeval>(thread, times, 2)[index]);
  timespec time = loadArray<timespec>(thread, times, 2)[index];
  if (time.tv_nsec == UTIME_OMIT) return {};
  return time.tv_nsec == UTIME_NOW ? kernel::fileTime : toNanoseconds(time);
}

long changeTimes(Thread &thread, int folder, Address path, Address times, TimeUnit unit, int flags) {
  Location place = path ? locateAt(thread, folder, path, flags).required() : locateDescriptor(thread, folder);
  auto accessedAt = loadFileTime(thread, times, 0, unit);
  auto modifiedAt = loadFileTime(thread, times, 1, unit);
  // Whoever may write to a file may touch it, but only its owner may set another time.
  if (!isOwner(thread.credentials, place.status)) {
    if (modifiedAt != kernel::fileTime) return -EPERM;
    if (!mayAccess(thread.credentials, place.status, W_OK)) return -EACCES;
  }
  if (isDevice(place)) return 0;
  const VolumeFile *file = prepareAttributeChange(place);
  if (file && modifiedAt) kernel::call({"setAttributes", file->handle, {}, *modifiedAt / microsecond / 1000.0});
  if (accessedAt) inodeOf(place.status).accessedAt = accessedAt;
  if (modifiedAt) inodeOf(place.status).modifiedAt = modifiedAt;
  return 0;
}
