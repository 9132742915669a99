// See file-data.h. The simulated volume is asked first, because it may be full or broken.
#include "file-data.h"

#include "../files/inodes.h"
#include "../setup.h"
#include "mappings.h"

/** As on ext4. */
constexpr long fileSizeMax = 16L << 40;

static long sizeOf(int fd) {
  struct stat status {};
  orFail(fstat(fd, &status));
  return status.st_size;
}

static bool isOpenForWriting(const Descriptor &descriptor) { return (descriptor.flags() & O_ACCMODE) != O_RDONLY; }

static void writeSimulated(const VolumeFile &file, const string &data, long offset) {
  kernel::call({"write", file.handle, kernel::bytes(data), offset});
  forgetMappedPages(file, offset, offset + data.size());
}

long writeFile(const Descriptor &descriptor, const string &data, long position) {
  int fd = descriptor.copy;
  size_t size = data.size();
  if (const VolumeFile *file = volumeFileOf(descriptor.status); file && !data.empty()) {
    int flags = descriptor.flags();
    if ((flags & O_ACCMODE) == O_RDONLY) return -EBADF;
    long offset = position < 0 ? lseek(fd, 0, SEEK_CUR) : position;
    if (offset > fileSizeMax) return -EFBIG;
    if (flags & O_APPEND) offset = sizeOf(fd);
    try {
      // A disk that fills up takes only a part.
      size = kernel::call({"writeSome", file->handle, kernel::bytes(data), offset}).integer();
      forgetMappedPages(*file, offset, offset + size);
    } catch (const CallError &error) {
      return -error.code;
    }
  }
  long count = orFail(position < 0 ? write(fd, data.data(), size) : pwrite(fd, data.data(), size, position));
  if (count > 0) touchInode(descriptor.status);
  return count;
}

/** As for a write, the simulated volume goes first, and the real copy follows. */
static long resize(int fd, const struct stat &status, long size) {
  if (size < 0) return -EINVAL;
  if (size > fileSizeMax) return -EFBIG;
  if (const VolumeFile *file = volumeFileOf(status)) {
    kernel::call({"truncate", file->handle, size});
    truncateMappedPages(*file, size);
  }
  touchInode(status);
  return orFail(ftruncate(fd, size));
}

long truncatePath(Thread &thread, Location place, long size) {
  mode_t mode = place.required().status.st_mode;
  if (!S_ISREG(mode)) return S_ISDIR(mode) ? -EISDIR : -EINVAL;
  if (!mayAccess(thread.credentials, place.status, W_OK)) return -EACCES;
  copyUp(place);
  return resize(Fd(orFail(open(place.path.c_str(), O_WRONLY | O_CLOEXEC))), place.status, size);
}

long truncateDescriptor(Thread &thread, int fd, long size) {
  auto descriptor = descriptorOf(thread, fd);
  if (!S_ISREG(descriptor->status.st_mode) || !isOpenForWriting(*descriptor)) return -EINVAL;
  return resize(descriptor->copy, descriptor->status, size);
}

/** The simulated volume has no holes to punch, so it gets zeros. */
static void zeroRange(const Descriptor &descriptor, long start, long end) {
  const VolumeFile *file = volumeFileOf(descriptor.status);
  for (long offset = start; offset < end; offset += chunkBytes) {
    long length = std::min<long>(chunkBytes, end - offset);
    if (file) writeSimulated(*file, string(length, 0), offset);
    orFail(fallocate(descriptor.copy, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, length));
  }
}

/** Reserving space without changing the size does nothing, so a later write may still find the disk full. */
long allocateSpace(Thread &thread, int fd, int mode, long offset, long length) {
  constexpr int zeroingModes = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE;
  auto descriptor = descriptorOf(thread, fd);
  if (!S_ISREG(descriptor->status.st_mode) || !isOpenForWriting(*descriptor)) return passThrough;
  if (offset < 0 || length <= 0) return -EINVAL;
  if (length > fileSizeMax - offset) return -EFBIG;
  if (mode & ~(FALLOC_FL_KEEP_SIZE | zeroingModes)) return -EOPNOTSUPP;
  long size = sizeOf(descriptor->copy);
  if (mode & zeroingModes) zeroRange(*descriptor, offset, std::min(size, offset + length));
  if ((mode & FALLOC_FL_KEEP_SIZE) || offset + length <= size) return 0;
  return resize(descriptor->copy, descriptor->status, offset + length);
}

long syncFiles(Thread &thread, const vector<struct stat> &files, long result) {
  vector<long> handles;
  for (const struct stat &status : files) {
    if (const VolumeFile *file = volumeFileOf(status)) handles.push_back(file->handle);
  }
  if (handles.empty()) return result;
  // Until the last sync ends, the call isn't tried again, so no signal can interrupt it.
  thread.attempt.result = parked;
  struct Progress {
    size_t left;
    long result;
  };
  auto progress = std::make_shared<Progress>(Progress{handles.size(), result});
  auto onSynced = [progress, waiter = threads.at(thread.id)](int error) {
    if (error) progress->result = -error;
    if (--progress->left == 0) completeCall(*waiter, progress->result);
  };
  for (long handle : handles) kernel::notify({"startSync", handle, kernel::request(onSynced)});
  return parked;
}

long syncDescriptor(Thread &thread, int fd) {
  auto descriptor = descriptorOf(thread, fd);
  mode_t mode = descriptor->status.st_mode;
  if (const VolumeFile *file = volumeFileOf(descriptor->status)) writeMappedPages(*file);
  return S_ISREG(mode) || S_ISDIR(mode) ? syncFiles(thread, {descriptor->status}, 0) : -EINVAL;
}

long syncEverything(Thread &thread) {
  writeAllMappedPages();
  kernel::call({"syncAll"});
  vector<struct stat> roots;
  for (const string &target : setup.mountTargets) roots.push_back(locate(target, true).status);
  return syncFiles(thread, roots, 0);
}
