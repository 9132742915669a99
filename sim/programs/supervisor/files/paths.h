// Finds the file that a program's path names. The supervisor shares the container's root, but not a program's working
// directory, descriptors or /proc/self.
#pragma once

#include "../tasks.h"

struct Location {
  /** Absolute, and valid in the supervisor. */
  string path;
  struct stat status {};
  /** Why there is no such file, or 0. */
  int error = 0;

  bool exists() const { return error == 0; }
  /** Fails the call unless it exists. */
  const Location &required() const;
  /** For the supervisor's own call on this very file. */
  int followFlag() const { return S_ISLNK(status.st_mode) ? AT_SYMLINK_NOFOLLOW : 0; }
  bool isOnReadOnlyMount() const;
  /** Whether it is one of the user's own files, which an `executable` sees read-only. */
  bool isOfComputer() const;
  /** A socket or a named pipe among the computer's own files, which no read-only mount protects. */
  bool leadsOutside() const;
  string name() const;
  string folderPath() const;
  Location folder() const;
};

inline dev_t rootDevice;
inline dev_t stageDevice;
inline dev_t procDevice;

/** Checks no permissions. With a thread, /proc/self and absolute links mean what they do to that thread. */
Location locate(string absolutePath, bool followsLink, const Thread *thread = nullptr);
/** Fails with EACCES unless the thread may search this folder, or run this file. */
void checkExecution(const Thread &thread, const Location &place);
/** Takes AT_SYMLINK_NOFOLLOW and AT_EMPTY_PATH. Fails if the thread may not search a folder on the way. */
Location locateName(const Thread &thread, int folder, const string &path, int flags);
Location locateAt(const Thread &thread, int folder, Address path, int flags = 0);
Location locateDescriptor(const Thread &thread, int fd);
