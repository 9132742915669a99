// See volumes.h.
#include "volumes.h"

#include "../calls/mappings.h"
#include "../setup.h"
#include "inodes.h"

/** The root, /proc, /dev and /dev/shm come first. */
constexpr dev_t firstVolumeDevice = 5;

struct VolumeMount {
  string target;
  string copyPath;
  dev_t device;
  std::map<long, VolumeFile *> bySimulatedInode{};
};

/** The kernel's FileStatus, decoded. */
struct SimulatedStatus {
  mode_t mode = 0;
  long size = 0;
  long inode = 0;
  Nanoseconds modifiedAt = 0;
  uid_t uid = 0;
  gid_t gid = 0;
};

/** `file` is a path or a handle. A file without an owner belongs to the container's user. */
static SimulatedStatus statSimulated(Word file, bool followsLinks = false) {
  enum Field { mode, size, inode, links, modifiedMs, uid, gid };
  Value fields = kernel::call({"stat", file, followsLinks});
  auto idOr = [](const Value &id, unsigned usual) { return id.tag == Value::Number ? unsigned(id.integer()) : usual; };
  return {.mode = mode_t(fields[mode].integer()),
          .size = fields[size].integer(),
          .inode = fields[inode].integer(),
          .modifiedAt = kernel::toFileTime(fields[modifiedMs].number),
          .uid = idOr(fields[uid], setup.uid),
          .gid = idOr(fields[gid], setup.gid)};
}

static std::deque<VolumeMount> volumeMounts;
static std::map<long, VolumeFile> filesByHandle;
static std::map<InodeKey, VolumeFile *> filesByInode;
static long lastHandle;

VolumeFile *volumeFileOf(const struct stat &status) {
  auto found = filesByInode.find(keyOf(status));
  return found == filesByInode.end() ? nullptr : found->second;
}

VolumeFile *volumeFileByHandle(long handle) {
  auto found = filesByHandle.find(handle);
  return found == filesByHandle.end() ? nullptr : &found->second;
}

static string pathInMount(const VolumeFile &file) {
  return file.names.empty() ? "" : pathInMount(*file.names[0].folder) + "/" + file.names[0].text;
}

string simulatedPath(const VolumeFile &file) { return file.mount->target + pathInMount(file); }
string copyPath(const VolumeFile &file) { return file.mount->copyPath + pathInMount(file); }

Fd VolumeFile::openCopy() const {
  int access = S_ISREG(status.st_mode) ? O_RDWR : O_RDONLY;
  return Fd(orFail(open(copyPath(*this).c_str(), access | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)));
}

static void addName(VolumeFile &folder, const string &name, VolumeFile &file) {
  folder.entries[name] = &file;
  file.names.push_back({&folder, name});
}

static void removeName(VolumeFile &folder, const string &name) {
  auto entry = folder.entries.extract(name);
  if (!entry) return;
  VolumeFile &file = *entry.mapped();
  std::erase(file.names, VolumeFile::Name{&folder, name});
  if (!file.names.empty()) return;
  while (!file.entries.empty()) removeName(file, file.entries.begin()->first);
  long handle = file.handle;
  if (!S_ISLNK(file.status.st_mode)) kernel::notify({"close", handle});
  file.mount->bySimulatedInode.erase(file.simulatedInode);
  filesByInode.erase(keyOf(file.status));
  filesByHandle.erase(handle);
}

/** Returns the handle. A symbolic link can't be opened, and never changes. */
static long openSimulated(const VolumeMount &mount, const string &path, mode_t mode, int flags = 0) {
  bool isWritable = S_ISREG(mode) && !std::ranges::count(setup.readOnlyTargets, mount.target);
  long handle = ++lastHandle;
  if (!S_ISLNK(mode)) kernel::call({"open", path, handle, flags | (isWritable ? O_RDWR : O_RDONLY), mode & ALLPERMS});
  return handle;
}

static VolumeFile &addVolumeFile(VolumeMount &mount, long handle, long simulatedInode, const struct stat &status) {
  VolumeFile &file = filesByHandle[handle];
  file = {&mount, handle, simulatedInode, status, {}, {}};
  filesByInode[keyOf(status)] = &file;
  inodeOf(status).volumeDevice = mount.device;
  mount.bySimulatedInode[simulatedInode] = &file;
  return file;
}

string readSimulatedFile(const string &path) {
  long handle = ++lastHandle;
  kernel::call({"open", path, handle, O_RDONLY, 0});
  string text = kernel::call({"read", handle, chunkBytes, 0}).text;
  kernel::notify({"close", handle});
  return text;
}

// From the simulated volume to the copy.

static void copyData(const VolumeFile &file, long from, long size) {
  Fd copy = file.openCopy();
  // Cutting the file off first turns what follows into holes, which need not be sent.
  orFail(ftruncate(copy, std::min(from, size)));
  orFail(ftruncate(copy, size));
  for (long offset = from; offset < size; offset += chunkBytes) {
    Value chunk = kernel::call({"readUnlessZero", file.handle, chunkBytes, offset});
    const string &data = chunk.text;
    if (chunk.tag == Value::Bytes && data.empty()) return;
    for (size_t done = 0; done < data.size();)
      done += orFail(pwrite(copy, &data[done], data.size() - done, offset + done));
  }
}

static void copyAttributes(const VolumeFile &file, const SimulatedStatus &status) {
  Inode &inode = inodeOf(file.status);
  inode.modifiedAt = status.modifiedAt;
  inode.uid = status.uid;
  inode.gid = status.gid;
  if (!S_ISLNK(file.status.st_mode)) orFail(chmod(copyPath(file).c_str(), status.mode & ALLPERMS));
}

static VolumeFile &createCopy(VolumeMount &mount, const string &inner, const SimulatedStatus &status) {
  string path = mount.copyPath + inner;
  mode_t mode = status.mode;
  long handle = openSimulated(mount, mount.target + inner, mode);
  if (S_ISLNK(mode)) orFail(symlink(kernel::call({"readLink", mount.target + inner}).text.c_str(), path.c_str()));
  else if (access(path.c_str(), F_OK) != 0)
    orFail(S_ISDIR(mode) ? mkdir(path.c_str(), mode) : mknod(path.c_str(), mode, 0));
  return addVolumeFile(mount, handle, status.inode, locate(path, false).required().status);
}

/** The status of each entry, by name. */
static std::map<string, SimulatedStatus> listSimulated(const VolumeFile &folder) {
  string path = simulatedPath(folder);
  std::map<string, SimulatedStatus> entries;
  for (;;) {
    Value page = kernel::call({"list", path, entries.size()});
    if (page.list.empty()) return entries;
    for (const Value &entry : page.list) entries[entry[0].text] = statSimulated(path + "/" + entry[0].text);
  }
}

static void deleteCopy(VolumeFile &folder, const string &name) {
  VolumeFile &file = *folder.entries.at(name);
  while (!file.entries.empty()) deleteCopy(file, file.entries.begin()->first);
  remove((copyPath(folder) + "/" + name).c_str());
  removeName(folder, name);
}

static void moveCopy(VolumeFile::Name from, VolumeFile &folder, const string &name) {
  orFail(rename((copyPath(*from.folder) + "/" + from.text).c_str(), (copyPath(folder) + "/" + name).c_str()));
  addName(folder, name, *from.folder->entries.at(from.text));
  removeName(*from.folder, from.text);
}

/** One round of copying. Old names go last, so that a renamed file stays the same file for those who have it open. */
class Refresh {
 public:
  ~Refresh() {
    for (const auto &[handle, name] : staleNames) {
      VolumeFile *folder = volumeFileByHandle(handle);
      if (folder && folder->entries.contains(name)) deleteCopy(*folder, name);
    }
  }

  void update(VolumeFile &file, const SimulatedStatus &status, long from) {
    copyAttributes(file, status);
    if (isWatchedForStores(file)) mergeMappedPages(file, from, status.size);
    else if (S_ISREG(file.status.st_mode)) copyData(file, from, status.size);
    else if (S_ISDIR(file.status.st_mode)) updateEntries(file);
  }

  void updateEntries(VolumeFile &folder) {
    auto wanted = listSimulated(folder);
    for (const auto &[name, status] : wanted) {
      auto present = folder.entries.find(name);
      if (present != folder.entries.end()) {
        if (present->second->simulatedInode == status.inode) continue;
        moveCopy({&folder, name}, folder, "..replaced-" + to_string(++lastHandle));
      }
      addEntry(folder, name, status);
    }
    for (const auto &[name, file] : folder.entries) {
      if (!wanted.contains(name)) staleNames.emplace_back(folder.handle, name);
    }
  }

 private:
  void addEntry(VolumeFile &folder, const string &name, const SimulatedStatus &status) {
    auto known = folder.mount->bySimulatedInode.find(status.inode);
    if (known == folder.mount->bySimulatedInode.end()) {
      VolumeFile &file = createCopy(*folder.mount, pathInMount(folder) + "/" + name, status);
      addName(folder, name, file);
      update(file, status, 0);
    } else if (S_ISDIR(known->second->status.st_mode)) {
      moveCopy(known->second->names.at(0), folder, name);
    } else {
      orFail(link(copyPath(*known->second).c_str(), (copyPath(folder) + "/" + name).c_str()));
      addName(folder, name, *known->second);
    }
  }

  vector<std::pair<long, string>> staleNames;
};

string copyVolume(const string &target) {
  volumeMounts.push_back({target, to_string(volumeMounts.size()), firstVolumeDevice + volumeMounts.size()});
  VolumeMount &mount = volumeMounts.back();
  try {
    SimulatedStatus status = statSimulated(target, true);
    Refresh().update(createCopy(mount, "", status), status, 0);
  } catch (const CallError &error) {
    if (error.code != EIO) throw;
    // A fault has broken the volume. Docker's containers end with this code if they can't start.
    kernel::notify({"print", STDERR_FILENO, kernel::bytes("mount " + target + ": " + strerror(EIO) + "\n")});
    kernel::lastCall({"exit", 128, 0});
  }
  return mount.copyPath;
}

void copyRootVolume() {
  static VolumeMount root{"", "/.", 1};
  SimulatedStatus status = statSimulated("/", true);
  Refresh().update(createCopy(root, "", status), status, 0);
}

/** What another container has done to a file or folder. */
struct VolumeChange {
  long handle;
  /** The first that may differ. */
  double firstOffset;
};

/** Returns false if the file isn't where the copy has it, or if the volume has failed. */
static bool applyChange(Refresh &refresh, const VolumeChange &change) {
  VolumeFile *file = volumeFileByHandle(change.handle);
  if (!file) return true;
  try {
    bool isFolder = S_ISDIR(file->status.st_mode);
    SimulatedStatus status = isFolder ? statSimulated(simulatedPath(*file), true) : statSimulated(file->handle);
    if (status.inode != file->simulatedInode && !file->names.empty()) return false;
    touchAttributes(file->status);
    refresh.update(*file, status, std::clamp<double>(change.firstOffset, 0, status.size));
    return true;
  } catch (CallError) {
    return false;
  }
}

void refreshVolumes(const vector<Value> &changes) {
  Refresh refresh;
  vector<VolumeChange> left;
  for (const Value &change : changes) left.push_back({change[0].integer(), change[1].number});
  // A folder that was moved can be listed only after its new parent.
  while (std::erase_if(left, [&](const VolumeChange &change) { return applyChange(refresh, change); }) > 0) continue;
}

// From the copy to the simulated volume.

static void addSimulatedFile(VolumeFile &folder, const Location &place, long handle) {
  long simulatedInode = statSimulated(simulatedPath(folder) + "/" + place.name()).inode;
  addName(folder, place.name(), addVolumeFile(*folder.mount, handle, simulatedInode, place.status));
}

void recordAdoption(const Location &place) {
  VolumeFile *folder = volumeFileOf(place.folder().status);
  if (!folder) giveUp("could not keep " + place.path);
  addSimulatedFile(*folder, place, openSimulated(*folder->mount, place.path, place.status.st_mode));
}

void reportReading(const Location &place) {
  if (!setup.reportsFiles) return;
  if (VolumeFile *file = volumeFileOf(place.status)) kernel::notify({"reads", simulatedPath(*file)});
}

static void createSimulated(const Location &place) {
  VolumeFile *folder = volumeFileOf(place.folder().status);
  if (!folder) return;
  string path = simulatedPath(*folder) + "/" + place.name();
  if (VolumeFile *existing = volumeFileOf(place.status)) {
    kernel::call({"link", simulatedPath(*existing), path});
    return addName(*folder, place.name(), *existing);
  }
  mode_t mode = place.status.st_mode;
  if (S_ISDIR(mode)) kernel::call({"makeFolder", path, mode & ALLPERMS, 0});
  else if (S_ISLNK(mode)) kernel::call({"symlink", linkTarget(place.path), path});
  else if (!S_ISREG(mode)) kernel::call({"makeNode", path, mode});
  long handle = openSimulated(*folder->mount, path, mode, S_ISREG(mode) ? O_CREAT | O_EXCL : 0);
  if (!S_ISLNK(mode)) kernel::notify({"setOwner", handle, inodeOf(place.status).uid, inodeOf(place.status).gid});
  addSimulatedFile(*folder, place, handle);
}

void recordCreation(const Location &place) {
  try {
    createSimulated(place);
  } catch (CallError) {
    remove(place.path.c_str());
    throw;
  }
}

void recordMountPoint(const Location &place) {
  try {
    createSimulated(place);
  } catch (CallError) {
    return;
  }
}

static void changeNames(kernel::Message change, std::initializer_list<VolumeFile *> folders) {
  try {
    kernel::call(change);
  } catch (CallError) {
    Refresh undo;
    for (VolumeFile *folder : folders) undo.updateEntries(*folder);
    throw;
  }
}

void recordRemoval(const Location &folder, const string &name) {
  VolumeFile *parent = volumeFileOf(folder.status);
  if (!parent || !parent->entries.contains(name)) return;
  const char *kind = S_ISDIR(parent->entries[name]->status.st_mode) ? "folder" : "file";
  removeName(*parent, name);
  changeNames({"remove", simulatedPath(*parent) + "/" + name, kind}, {parent});
}

void recordRename(const Location &fromFolder, const string &fromName, const Location &toFolder, const string &toName) {
  VolumeFile *from = volumeFileOf(fromFolder.status);
  VolumeFile *to = volumeFileOf(toFolder.status);
  if (!from || !to || !from->entries.contains(fromName)) return;
  removeName(*to, toName);
  addName(*to, toName, *from->entries[fromName]);
  removeName(*from, fromName);
  changeNames({"rename", simulatedPath(*from) + "/" + fromName, simulatedPath(*to) + "/" + toName}, {from, to});
}
