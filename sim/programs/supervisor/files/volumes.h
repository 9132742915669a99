// Programs use a real copy of each volume, so reads, locks and mmap need no code. Each of their changes is repeated on
// the simulated volume, which decides what a power cut leaves. Changes by other containers are copied back.
//
// So each volume exists twice:
//
//   - The simulated volume, in the kernel, is the truth. It knows which changes are synced, can fail or fill up, and
//     outlives the container.
//   - The copy, on the supervisor's tmpfs, plays the page cache. It is made when the container starts, and is lost with
//     it. After a power cut, the next copy has only what the simulated volume has kept.
//
// A `VolumeFile` ties a file of the copy to its simulated twin, which the supervisor keeps open under a handle. Changes
// therefore find the right twin after a rename. If the simulated volume refuses a change, the copy is put back.
//
// Containers that share a volume each have their own copy. The kernel collects what one of them changes, and tells the
// others at the start of their next turn, before any of their threads runs (`refreshVolumes`).
#pragma once

#include "paths.h"

struct VolumeMount;

/** A file or folder on a volume. It is forgotten with its last name. */
struct VolumeFile {
  struct Name {
    VolumeFile *folder;
    string text;
    bool operator==(const Name &) const = default;
  };
  VolumeMount *mount = nullptr;
  /** Its descriptor in the simulated kernel. */
  long handle = 0;
  long simulatedInode = 0;
  /** As it was when the copy was made. */
  struct stat status {};
  vector<Name> names;
  std::map<string, VolumeFile *> entries;

  Fd openCopy() const;
};

VolumeFile *volumeFileOf(const struct stat &status);
VolumeFile *volumeFileByHandle(long handle);

string simulatedPath(const VolumeFile &file);
/** Relative to the supervisor's working directory. */
string copyPath(const VolumeFile &file);

string readSimulatedFile(const string &path);
/** Returns the path of the copy. */
string copyVolume(const string &target);
/** Copies the volume of a kept layer over the image's files. */
void copyRootVolume();
/** That volume has just got this file of the image. */
void recordAdoption(const Location &place);
/** Each change is [handle, the first offset that may differ]. */
void refreshVolumes(const vector<Value> &changes);

/** A program opens the file to read it. */
void reportReading(const Location &place);

/** These follow a real change, and do nothing outside volumes. If the volume refuses, they undo it and fail the call.
 */
void recordCreation(const Location &place);
void recordRemoval(const Location &folder, const string &name);
void recordRename(const Location &fromFolder, const string &fromName, const Location &toFolder, const string &toName);
/** Unlike recordCreation, it keeps the real file if the volume is read-only. */
void recordMountPoint(const Location &place);
