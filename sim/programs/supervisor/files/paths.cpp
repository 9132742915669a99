// See paths.h.
#include "paths.h"

#include <linux/capability.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>

#include "../descriptors.h"
#include "inodes.h"

constexpr int linksFollowedMax = 40;

const Location &Location::required() const {
  if (error) fail(error);
  return *this;
}

static string withoutTrailingSlashes(const string &path) { return path.substr(0, path.find_last_not_of('/') + 1); }

string Location::name() const {
  string trimmed = withoutTrailingSlashes(path);
  return trimmed.substr(trimmed.rfind('/') + 1);
}

string Location::folderPath() const {
  string trimmed = withoutTrailingSlashes(path);
  string above = withoutTrailingSlashes(trimmed.substr(0, trimmed.rfind('/')));
  return above.empty() ? "/" : above;
}

Location Location::folder() const { return locate(folderPath() + "/", true); }

bool Location::isOnReadOnlyMount() const {
  struct statfs system {};
  orFail(statfs((S_ISLNK(status.st_mode) ? folderPath() : path).c_str(), &system));
  return system.f_flags & ST_RDONLY;
}

bool Location::isOfComputer() const {
  return status.st_dev != stageDevice && status.st_dev != rootDevice && isOnReadOnlyMount();
}

bool Location::leadsOutside() const { return (S_ISSOCK(status.st_mode) || S_ISFIFO(status.st_mode)) && isOfComputer(); }

/** To the supervisor, /proc/self leads nowhere, because it is outside the container's PID namespace. */
static void resolveSelf(string &path, const Thread &thread, bool followsLink) {
  if (!path.starts_with("/proc/") && !path.starts_with("/dev/fd")) return;
  auto replace = [&](const string &link, const string &target) {
    if (path.starts_with(link + "/") || (followsLink && path == link)) path.replace(0, link.size(), target);
  };
  replace("/dev/fd", "/proc/self/fd");
  replace("/proc/net", "/proc/self/net");
  replace("/proc/mounts", "/proc/self/mounts");
  replace("/proc/thread-self", "/proc/self/task/" + to_string(thread.id));
  replace("/proc/self", "/proc/" + to_string(thread.process->id));
}

Location locate(string absolutePath, bool followsLink, const Thread *thread) {
  Location place{std::move(absolutePath)};
  for (int links = 0; links <= linksFollowedMax; links++) {
    if (thread) resolveSelf(place.path, *thread, followsLink);
    place.status = {};
    if (lstat(place.path.c_str(), &place.status) != 0) place.error = errno;
    if (!followsLink || !S_ISLNK(place.status.st_mode)) return place;
    // Only the real kernel can follow a link such as /proc/1/fd/1.
    if (place.status.st_dev == procDevice) {
      if (stat(place.path.c_str(), &place.status) != 0) place.error = errno;
      return place;
    }
    string target = linkTarget(place.path);
    string root = thread ? thread->process->rootPrefix : "";
    place.path = target.starts_with('/') ? root + target : place.folderPath() + "/" + target;
  }
  place.error = ELOOP;
  return place;
}

Location locateDescriptor(const Thread &thread, int fd) {
  Location place{"/proc/" + to_string(thread.id) + "/fd/" + to_string(fd)};
  orFail(fstat(descriptorOf(thread, fd)->copy, &place.status));
  return place;
}

void checkExecution(const Thread &thread, const Location &place) {
  // The user's own files appear as root's, whoever the container runs as.
  if (place.exists() && !mayAccess(thread.credentials, place.status, X_OK) && !place.isOfComputer()) fail(EACCES);
}

/** Fails if a folder on the way is closed to the thread. Other errors are left to `locate`. */
static void checkSearch(const Thread &thread, const string &base, string rest, bool followsLink) {
  if (thread.credentials.can(CAP_DAC_OVERRIDE) || thread.credentials.can(CAP_DAC_READ_SEARCH)) return;
  Location folder = locate(base + "/", false);
  for (int links = 0; links <= linksFollowedMax && S_ISDIR(folder.status.st_mode);) {
    rest.erase(0, rest.find_first_not_of('/'));
    if (rest.empty() || folder.status.st_dev == procDevice) return;
    checkExecution(thread, folder);
    string name = rest.substr(0, rest.find('/'));
    rest.erase(0, name.size());
    if (rest.empty() && !followsLink) return;
    Location next = locate(folder.path + "/" + name, false);
    if (!S_ISLNK(next.status.st_mode)) {
      folder = std::move(next);
      continue;
    }
    links++;
    rest.insert(0, linkTarget(next.path));
    if (rest.starts_with('/')) folder = locate(thread.process->rootPrefix + "/", false);
  }
}

static Location locateBelow(const Thread &thread, const string &base, const string &path, bool followsLink) {
  Location place = locate(base + path, followsLink, &thread);
  bool hasFollowedLink = followsLink && place.path != base + path;
  checkSearch(thread, base, path, hasFollowedLink);
  return place;
}

/** A relative path starts from a link in /proc, to the thread's working directory or to the folder's descriptor. */
Location locateName(const Thread &thread, int folder, const string &path, int flags) {
  bool followsLink = !(flags & AT_SYMLINK_NOFOLLOW);
  if (path.starts_with('/')) return locateBelow(thread, thread.process->rootPrefix, path, followsLink);
  if (path.empty() && !(flags & AT_EMPTY_PATH)) fail(ENOENT);
  if (path.empty() && folder != AT_FDCWD) return locateDescriptor(thread, folder);
  string base = folder == AT_FDCWD ? "/proc/" + to_string(thread.id) + "/cwd" : locateDescriptor(thread, folder).path;
  Location place = locateBelow(thread, base, "/" + path, followsLink);
  if (place.error == ENOENT && linkTarget(base) == "/proc") return locate("/proc/" + path, followsLink, &thread);
  return place;
}

Location locateAt(const Thread &thread, int folder, Address path, int flags) {
  bool isOmitted = !path && (flags & AT_EMPTY_PATH);
  return locateName(thread, folder, isOmitted ? "" : loadPath(thread, path), flags);
}
