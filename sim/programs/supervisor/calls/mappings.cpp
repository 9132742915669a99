// See mappings.h.
#include "mappings.h"

#include <sys/mman.h>

#include "../files/proc.h"
#include "file-data.h"

constexpr Nanoseconds writeBackInterval = 5 * second;
constexpr size_t unknownPage = 0;

/** The hash of each page as the simulated volume has it, by offset. A missing page holds zeroes. */
using PageHashes = std::map<long, size_t>;
/** By handle. */
static std::map<long, PageHashes> mappedFiles;
/** Those that another container can see. */
static std::set<long> sharedHandles;
static bool mayHaveUnmapped;

static void checkSharing(long handle) {
  if (kernel::call({"isMountedElsewhere", handle}).integer()) sharedHandles.insert(handle);
}

void recheckSharing() {
  sharedHandles.clear();
  for (const auto &[handle, hashes] : mappedFiles) checkSharing(handle);
}

static size_t hashPage(string page) {
  page.resize(pageBytes);
  return std::hash<string>()(page);
}

/** Skips holes. */
static void forEachPage(const VolumeFile &file, long start, long end,
                        const std::function<void(long offset, const string &page)> &visit) {
  Fd copy = file.openCopy();
  string chunk(16 * pageBytes, 0);
  for (long offset = start; (offset = lseek(copy, offset, SEEK_DATA)) >= 0 && offset < end; offset += chunk.size()) {
    long count = orFail(pread(copy, chunk.data(), chunk.size(), offset));
    for (long at = 0; at < std::min(count, end - offset); at += pageBytes)
      visit(offset + at, chunk.substr(at, std::min(pageBytes, count - at)));
  }
}

static void watchPages(const VolumeFile &file) {
  auto [entry, isNew] = mappedFiles.try_emplace(file.handle);
  if (!isNew) return;
  PageHashes &hashes = entry->second;
  forEachPage(file, 0, LONG_MAX, [&](long offset, const string &page) { hashes[offset] = hashPage(page); });
  if (!std::exchange(kernel::onLastTurn, writeAllMappedPages)) kernel::notify({"mapsFiles"});
  checkSharing(file.handle);
}

void writeMappedPages(const VolumeFile &file, long start, long end) {
  static const size_t zeroPage = hashPage("");
  if (!mappedFiles.contains(file.handle)) return;
  PageHashes &hashes = mappedFiles[file.handle];
  forEachPage(file, start, end, [&](long offset, const string &page) {
    size_t hash = hashPage(page);
    size_t &known = hashes.try_emplace(offset, zeroPage).first->second;
    if (hash != known) kernel::call({"write", file.handle, kernel::bytes(page), offset});
    known = hash;
  });
}

static void writeBack(long handle) {
  try {
    if (const VolumeFile *file = volumeFileByHandle(handle)) writeMappedPages(*file);
  } catch (CallError) {
    // The volume has failed, which the program learns at its next sync.
  }
}

void writeAllMappedPages() {
  for (const auto &[handle, hashes] : mappedFiles) writeBack(handle);
}

void forgetMappedPages(const VolumeFile &file, long start, long end) {
  if (!mappedFiles.contains(file.handle)) return;
  for (long offset = start - start % pageBytes; offset < end; offset += pageBytes)
    mappedFiles[file.handle][offset] = unknownPage;
}

void truncateMappedPages(const VolumeFile &file, long size) {
  if (!mappedFiles.contains(file.handle)) return;
  PageHashes &hashes = mappedFiles[file.handle];
  hashes.erase(hashes.lower_bound(size), hashes.end());
  if (auto cut = hashes.find(size - size % pageBytes); cut != hashes.end()) cut->second = unknownPage;
}

/** They are cached, since a runtime such as .NET has thousands of other mappings, and changes those all the time. */
static const vector<VolumeMapping> &volumeMappingsOf(Process &process) {
  if (process.volumeMappings) return *process.volumeMappings;
  vector<VolumeMapping> found;
  for (const Mapping &mapping : process.hasMappedVolume ? mappingsOf(process.id) : vector<Mapping>()) {
    if (mapping.isShared() && volumeFileOf(mapping.file))
      found.push_back({mapping.start, mapping.end, mapping.permissions[1] == 'w', mapping.file});
  }
  return process.volumeMappings.emplace(std::move(found));
}

void noteRemapping(Process &process, Address start, size_t length) {
  auto isHit = [&](const VolumeMapping &mapping) { return mapping.overlaps(start, length); };
  if (process.volumeMappings && std::ranges::any_of(*process.volumeMappings, isHit)) process.volumeMappings.reset();
}

static std::set<long> handlesMappedForWriting() {
  std::set<long> handles;
  for (const auto &[id, process] : processes) {
    for (const VolumeMapping &mapping : volumeMappingsOf(*process)) {
      const VolumeFile *file = volumeFileOf(mapping.file);
      if (file && mapping.isWritable) handles.insert(file->handle);
    }
  }
  return handles;
}

bool isWatchedForStores(const VolumeFile &file) { return mappedFiles.contains(file.handle); }

/**
 * Containers take turns, and each hands over its stores to a shared file when its turn ends. So no page has changed on
 * both sides, and programs see one memory, as SQLite's WAL index needs.
 */
void mergeMappedPages(const VolumeFile &file, long from, long size) {
  static const size_t zeroPage = hashPage("");
  PageHashes &hashes = mappedFiles.at(file.handle);
  Fd copy = file.openCopy();
  orFail(ftruncate(copy, size));
  hashes.erase(hashes.lower_bound(size), hashes.end());
  for (long offset = from - from % pageBytes; offset < size; offset += chunkBytes) {
    Value chunk = kernel::call({"readUnlessZero", file.handle, chunkBytes, offset});
    bool onlyZerosFollow = chunk.tag == Value::Bytes && chunk.text.empty();
    if (onlyZerosFollow && hashes.lower_bound(offset) == hashes.end()) return;
    string &data = chunk.text;
    data.resize(std::min<long>(chunkBytes, size - offset));
    for (size_t at = 0; at < data.size(); at += pageBytes) {
      string page = data.substr(at, pageBytes);
      size_t hash = hashPage(page);
      auto known = hashes.find(offset + at);
      if (hash == (known == hashes.end() ? zeroPage : known->second)) continue;
      orFail(pwrite(copy, page.data(), page.size(), offset + at));
      hashes[offset + at] = hash;
    }
  }
}

static void releaseUnmappedFiles() {
  auto inUse = handlesMappedForWriting();
  for (const auto &[handle, hashes] : mappedFiles) {
    if (!inUse.contains(handle)) writeBack(handle);
  }
  std::erase_if(mappedFiles, [&](const auto &entry) { return !inUse.contains(entry.first); });
}

long unmapMemory(const Process &process) {
  mayHaveUnmapped |= process.hasMappedVolume;
  return passThrough;
}

Nanoseconds writeBackMappings() {
  static Nanoseconds dueAt = never;
  if (std::exchange(mayHaveUnmapped, false) && !mappedFiles.empty()) releaseUnmappedFiles();
  for (long handle : sharedHandles) writeBack(handle);
  if (now() >= dueAt) {
    dueAt = never;
    writeAllMappedPages();
    recheckSharing();
  }
  if (dueAt == never && !mappedFiles.empty()) dueAt = now() + writeBackInterval;
  return dueAt;
}

long mapMemory(Thread &thread, int protection, int flags, int fd) {
  // Whether there are huge pages depends on the computer's other programs.
  if (flags & MAP_HUGETLB) return -ENOMEM;
  if (protection & PROT_WRITE) thread.process->sharesMemory = true;
  if (flags & MAP_ANONYMOUS) return passThrough;
  auto descriptor = descriptorOf(thread, fd);
  const VolumeFile *file = volumeFileOf(descriptor->status);
  if (!file || !S_ISREG(file->status.st_mode) || !(descriptor->flags() & O_RDWR)) return passThrough;
  if (protection & PROT_WRITE) watchPages(*file);
  thread.process->hasMappedVolume = true;
  thread.process->volumeMappings.reset();
  return passThrough;
}

static vector<Mapping> filesMappedIn(const Thread &thread, Address start, size_t length) {
  vector<Mapping> files;
  for (const Mapping &mapping : mappingsOf(thread.id)) {
    if (mapping.isShared() && mapping.start < start + length && start < mapping.end) files.push_back(mapping);
  }
  return files;
}

long makeWritable(Thread &thread, Address start, size_t length) {
  for (const VolumeMapping &mapping : volumeMappingsOf(*thread.process)) {
    const VolumeFile *file = volumeFileOf(mapping.file);
    if (file && mapping.overlaps(start, length)) watchPages(*file);
  }
  return passThrough;
}

long syncMapping(Thread &thread, Address start, size_t length, int flags) {
  if (!(flags & MS_SYNC)) return passThrough;
  if (long error = runOwnCall(thread)) return error;
  length = (length + memoryPageBytes - 1) / memoryPageBytes * memoryPageBytes;
  vector<struct stat> files;
  for (const Mapping &mapping : filesMappedIn(thread, start, length)) {
    auto offsetOf = [&](Address at) {
      return mapping.offset + std::clamp(at, mapping.start, mapping.end) - mapping.start;
    };
    if (const VolumeFile *file = volumeFileOf(mapping.file))
      writeMappedPages(*file, offsetOf(start), offsetOf(start + length));
    files.push_back(mapping.file);
  }
  return syncFiles(thread, files, 0);
}

long adviseOnMemory(Thread &thread, int advice) {
  // Whether freed pages keep their contents would depend on the computer's load.
  if (advice == MADV_FREE) return runOwnCall(thread, 2, MADV_DONTNEED);
  constexpr int collapseIntoHugePages = 25;
  return advice == collapseIntoHugePages ? -EINVAL : passThrough;
}

long getResidentPages(Thread &thread, size_t length, Address to) {
  if (long error = runOwnCall(thread)) return error;
  size_t pages = (length + memoryPageBytes - 1) / memoryPageBytes;
  for (size_t done = 0; done < pages; done += chunkBytes)
    storeBytes(thread, to + done, string(std::min(chunkBytes, pages - done), 1));
  return 0;
}
