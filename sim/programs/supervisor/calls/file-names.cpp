// See file-names.h.
//
// Most changes take the same steps: check the pretended permissions, change the real copy, set the simulated times, and
// record the change for the simulated volume, if the file is on one.
#include "file-names.h"

#include <linux/capability.h>
#include <linux/magic.h>
#include <sys/statfs.h>

#include "../dispatch.h"
#include "../files/inodes.h"
#include "../files/kept-layer.h"
#include "../files/proc.h"
#include "../files/volumes.h"
#include "file-data.h"

static Location locateEntry(const Thread &thread, PathArgument path) {
  return locateAt(thread, path.folder, path.address, AT_SYMLINK_NOFOLLOW);
}

/** Returns the entry's folder. */
static Location checkEntryChange(const Thread &thread, const Location &entry) {
  const Credentials &who = thread.credentials;
  Location folder = entry.folder().required();
  if (!mayAccess(who, folder.status, W_OK | X_OK)) {
    // A read-only mount comes first.
    orFail(access(folder.path.c_str(), W_OK));
    fail(EACCES);
  }
  bool isSticky = entry.exists() && (folder.status.st_mode & S_ISVTX);
  if (isSticky && !isOwner(who, entry.status) && !isOwner(who, folder.status)) fail(EPERM);
  adoptIntoKeptLayer(folder);
  adoptIntoKeptLayer(entry);
  return folder;
}

void checkCreation(const Thread &thread, const Location &place) {
  if (place.error != ENOENT) fail(place.exists() ? EEXIST : place.error);
  checkEntryChange(thread, place);
}

/** The new file belongs to the thread's pretended user. A set-group-ID folder passes its group on. */
void finishCreation(const Thread &thread, Location &place) {
  place = locate(place.path, false).required();
  struct stat folder = place.folder().status;
  gid_t gid = (folder.st_mode & S_ISGID) ? inodeOf(folder).gid : thread.credentials.group.effective;
  inodeOf(place.status) = {0, thread.credentials.user.effective, gid, kernel::fileTime, {}};
  touchInode(folder);
  recordCreation(place);
}

static long createNode(const Thread &thread, Location place, mode_t type, mode_t mode) {
  checkCreation(thread, place);
  mode_t permissions = mode & ALLPERMS & ~thread.process->creationMask;
  orFail(type == S_IFDIR ? mkdir(place.path.c_str(), permissions) : mknod(place.path.c_str(), type | permissions, 0));
  finishCreation(thread, place);
  return 0;
}

/** The program gets a deleted file with the simulated contents. */
static long openProcFile(Thread &thread, const Location &place, int flags) {
  const string standIn = "/dev/.proc";
  if ((flags & O_ACCMODE) != O_RDONLY && place.path.starts_with("/proc/sys")) return -EROFS;
  StackArgument path(thread, standIn + '\0');
  writeContents(standIn, procFileContents(place));
  long fd = runCall(thread, SYS_openat, {AT_FDCWD, path.address, flags, 0});
  unlink(standIn.c_str());
  return fd;
}

static bool isNamedPipe(const Location &place) {
  struct statfs system {};
  return S_ISFIFO(place.status.st_mode) && statfs(place.path.c_str(), &system) == 0 && system.f_type != PIPEFS_MAGIC;
}

static bool hasHadWriter(const Descriptor &reader) {
  if (reader.readiness(POLLIN)) return true;
  // It is empty, so this takes nothing. It would see the end of the file if there were no writer.
  char ignored = 0;
  return read(reader.copy, &ignored, 1) < 0;
}

/** Waits for the pipe's other end. A reader holds it open meanwhile, so that a writer can tell. */
static long openNamedPipe(Thread &thread, PathArgument path, int flags) {
  int &fd = thread.attempt.openedFifo;
  if (fd < 0) fd = runCall(thread, SYS_openat, {path.folder, path.address, (flags & ~O_CREAT) | O_NONBLOCK});
  if (fd < 0 && fd != -ENXIO) return fd;
  if (fd >= 0 && ((flags & O_WRONLY) || hasHadWriter(*descriptorOf(thread, fd)))) {
    fcntl(descriptorOf(thread, fd)->copy, F_SETFL, flags);
    return fd;
  }
  scheduleRetry(thread);
  long result = parkRestartably(thread);
  if (result != parked && fd >= 0) closeDescriptor(thread, fd);
  return result;
}

static int accessFor(int flags) {
  if (flags & O_WRONLY) return W_OK;
  return (flags & O_RDWR) ? R_OK | W_OK : R_OK;
}

/** The supervisor creates or truncates the file itself. The program's real call then only has to open it. */
long openFile(Thread &thread, PathArgument path, int flags, mode_t mode) {
  // Not all file systems have it, so programs fall back on a named file.
  if ((flags & O_TMPFILE) == O_TMPFILE) return -EOPNOTSUPP;
  if (thread.attempt.openedFifo >= 0) return openNamedPipe(thread, path, flags);
  bool mustBeNew = (flags & O_CREAT) && (flags & O_EXCL);
  Location place =
      locateAt(thread, path.folder, path.address, mustBeNew || (flags & O_NOFOLLOW) ? AT_SYMLINK_NOFOLLOW : 0);
  if (flags & O_PATH) return passThrough;
  // A direct write is like any other here: it may still be in the disk's cache when the power fails.
  Arguments plain{path.folder, path.address, flags & ~(O_CREAT | O_EXCL | O_DIRECT)};
  if (!place.exists()) {
    if (place.path == "/dev/ptmx") return deny("open(/dev/ptmx)");
    if (!(flags & O_CREAT)) return -place.error;
    if (place.path.ends_with('/')) return -EISDIR;
    createNode(thread, place, S_IFREG, mode);
    return runCall(thread, SYS_openat, plain);
  }
  if (mustBeNew) return -EEXIST;
  if (!mayAccess(thread.credentials, place.status, accessFor(flags)) || place.leadsOutside()) return -EACCES;
  if (!(flags & (O_NONBLOCK | O_RDWR)) && isNamedPipe(place)) return openNamedPipe(thread, path, flags);
  if (!S_ISREG(place.status.st_mode) || (flags & O_DIRECTORY)) return passThrough;
  if (place.status.st_dev == procDevice) return openProcFile(thread, place, flags);
  if (!(flags & (O_TRUNC | O_WRONLY))) reportReading(place);
  if (flags & O_TRUNC) {
    if (long error = truncatePath(thread, place, 0)) return error;
  } else if (accessFor(flags) & W_OK) {
    copyUp(place);
  }
  return (flags & O_DIRECT) ? runCall(thread, SYS_openat, plain) : passThrough;
}

long makeFolder(Thread &thread, PathArgument path, mode_t mode) {
  return createNode(thread, locateEntry(thread, path), S_IFDIR, mode);
}

long makeNode(Thread &thread, PathArgument path, mode_t mode) {
  if (S_ISCHR(mode) || S_ISBLK(mode) || S_ISDIR(mode)) return -EPERM;
  return createNode(thread, locateEntry(thread, path), mode & S_IFMT, mode);
}

long makeSymbolicLink(Thread &thread, Address target, PathArgument path) {
  Location place = locateEntry(thread, path);
  checkCreation(thread, place);
  orFail(symlink(loadPath(thread, target).c_str(), place.path.c_str()));
  finishCreation(thread, place);
  return 0;
}

long makeHardLink(Thread &thread, PathArgument existing, PathArgument path, int flags) {
  int lookUp = (flags & AT_EMPTY_PATH) | ((flags & AT_SYMLINK_FOLLOW) ? 0 : AT_SYMLINK_NOFOLLOW);
  Location source = locateAt(thread, existing.folder, existing.address, lookUp).required();
  Location place = locateEntry(thread, path);
  checkCreation(thread, place);
  source = adoptIntoKeptLayer(source);
  Inode attributes = inodeOf(source.status);
  orFail(
      linkat(AT_FDCWD, source.path.c_str(), AT_FDCWD, place.path.c_str(), source.followFlag() ? 0 : AT_SYMLINK_FOLLOW));
  place = locate(place.path, false);
  inodeOf(place.status) = attributes;
  touchAttributes(place.status);
  touchInode(place.folder().status);
  recordCreation(place);
  return 0;
}

long removeFile(Thread &thread, PathArgument path, int flags) {
  Location place = locateEntry(thread, path).required();
  Location folder = checkEntryChange(thread, place);
  orFail(unlinkat(AT_FDCWD, place.path.c_str(), flags));
  touchInode(folder.status);
  touchAttributes(place.status);
  recordRemoval(folder, place.name());
  return 0;
}

long renameFile(Thread &thread, PathArgument from, PathArgument to, int flags) {
  if (flags & ~RENAME_NOREPLACE) return -EINVAL;
  Location source = locateEntry(thread, from).required();
  Location target = locateEntry(thread, to);
  bool isSameFile = keyOf(source.status) == keyOf(target.status);
  Location sourceFolder = checkEntryChange(thread, source);
  Location targetFolder = checkEntryChange(thread, target);
  copyUp(source);
  orFail(renameat2(AT_FDCWD, source.path.c_str(), AT_FDCWD, target.path.c_str(), flags));
  if (isSameFile) return 0;
  touchInode(sourceFolder.status);
  touchInode(targetFolder.status);
  touchAttributes(source.status);
  recordRename(sourceFolder, source.name(), targetFolder, target.name());
  return 0;
}

long setCreationMask(Thread &thread, mode_t mask) {
  thread.process->creationMask = mask & ACCESSPERMS;
  return passThrough;
}

long enterFolder(Thread &thread, const Location &place) {
  if (S_ISDIR(place.status.st_mode)) checkExecution(thread, place);
  return passThrough;
}

long runFile(Thread &thread, const Location &place) {
  checkExecution(thread, place);
  return passThrough;
}

/** The supervisor's own root stays, so it puts the new one before the program's absolute paths. */
long changeRoot(Thread &thread) {
  if (!thread.credentials.can(CAP_SYS_CHROOT)) return -EPERM;
  if (long error = runOwnCall(thread)) return error;
  string root = linkTarget("/proc/" + to_string(thread.id) + "/root");
  thread.process->rootPrefix = root == "/" ? "" : root;
  return 0;
}
