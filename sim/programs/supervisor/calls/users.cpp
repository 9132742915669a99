// See users.h.
#include "users.h"

#include <linux/capability.h>
#include <linux/securebits.h>
#include <sys/prctl.h>

#include "../files/inodes.h"

static Credentials::Ids &idsOf(Thread &thread, IdKind kind) {
  return kind == IdKind::User ? thread.credentials.user : thread.credentials.group;
}

static bool maySetAny(const Thread &thread, IdKind kind) {
  return thread.credentials.can(kind == IdKind::User ? CAP_SETUID : CAP_SETGID);
}

/** Takes on the pretended owner of a set-user-ID or set-group-ID program. */
static void applySetIdBits(Credentials &who, const Location &program) {
  if (!program.exists() || who.forbidsNewPrivileges) return;
  const Inode &inode = inodeOf(program.status);
  mode_t mode = program.status.st_mode | inode.setIdBits;
  if (mode & S_ISUID) who.user.effective = inode.uid;
  if ((mode & S_ISGID) && (mode & S_IXGRP)) who.group.effective = inode.gid;
}

void updateCredentialsAtExec(Thread &thread) {
  Credentials &who = thread.credentials;
  applySetIdBits(who, locate(formatted("/proc/%d/exe", thread.id), true));
  who.user.saved = who.user.effective;
  who.group.saved = who.group.effective;
  who.permitted = who.user.has(0) ? who.bounding : 0;
  who.effective = who.user.effective == 0 ? who.permitted : 0;
  who.keepsCapabilities = false;
}

/** Leaving root drops the capabilities, and returning to it as the effective user brings back the permitted ones. */
static void afterUserChange(Credentials &who, const Credentials::Ids &before) {
  if (before.has(0) && !who.user.has(0) && !who.keepsCapabilities) who.permitted = 0;
  if (before.effective == 0 && who.user.effective != 0) who.effective = 0;
  if (before.effective != 0 && who.user.effective == 0) who.effective = who.permitted;
  who.effective &= who.permitted;
}

long setAllIds(Thread &thread, IdKind kind, unsigned real, unsigned effective, unsigned saved) {
  Credentials::Ids &ids = idsOf(thread, kind);
  const Credentials::Ids before = ids;
  for (unsigned id : {real, effective, saved}) {
    if (id != unchangedId && !before.has(id) && !maySetAny(thread, kind)) return -EPERM;
  }
  if (real != unchangedId) ids.real = real;
  if (effective != unchangedId) ids.effective = effective;
  if (saved != unchangedId) ids.saved = saved;
  if (kind == IdKind::User) afterUserChange(thread.credentials, before);
  return 0;
}

long setId(Thread &thread, IdKind kind, unsigned id) {
  if (id == unchangedId) return -EINVAL;
  unsigned others = maySetAny(thread, kind) ? id : unchangedId;
  return setAllIds(thread, kind, others, id, others);
}

long setTwoIds(Thread &thread, IdKind kind, unsigned real, unsigned effective) {
  const Credentials::Ids &ids = idsOf(thread, kind);
  bool savesEffective = real != unchangedId || (effective != unchangedId && effective != ids.real);
  if (effective == unchangedId) effective = ids.effective;
  return setAllIds(thread, kind, real, effective, savesEffective ? effective : unchangedId);
}

long getAllIds(Thread &thread, IdKind kind, Address real, Address effective, Address saved) {
  const Credentials::Ids &ids = idsOf(thread, kind);
  store(thread, real, ids.real);
  store(thread, effective, ids.effective);
  store(thread, saved, ids.saved);
  return 0;
}

long setGroups(Thread &thread, unsigned count, Address from) {
  if (!maySetAny(thread, IdKind::Group)) return -EPERM;
  if (count > NGROUPS_MAX) return -EINVAL;
  thread.credentials.groups = loadArray<gid_t>(thread, from, count);
  return 0;
}

long getGroups(Thread &thread, int room, Address to) {
  const auto &groups = thread.credentials.groups;
  if (room != 0 && room < std::ssize(groups)) return -EINVAL;
  if (room != 0) storeArray(thread, to, groups.data(), groups.size());
  return groups.size();
}

/** How many structures the caller's version has. An unknown version has none, and is told the current one. */
static size_t capabilityWords(const Thread &thread, Address header) {
  auto version = load<uint32_t>(thread, header);
  if (version == _LINUX_CAPABILITY_VERSION_1) return 1;
  if (version == _LINUX_CAPABILITY_VERSION_2 || version == _LINUX_CAPABILITY_VERSION_3) return 2;
  store<uint32_t>(thread, header, _LINUX_CAPABILITY_VERSION_3);
  return 0;
}

long getCapabilities(Thread &thread, Address header, Address to) {
  size_t words = capabilityWords(thread, header);
  if (!to) return 0;
  __user_cap_data_struct sets[2] = {{thread.credentials.effective, thread.credentials.permitted, 0}, {}};
  storeArray(thread, to, sets, words);
  return words == 0 ? -EINVAL : 0;
}

long setCapabilities(Thread &thread, Address header, Address from) {
  if (capabilityWords(thread, header) == 0) return -EINVAL;
  Credentials &who = thread.credentials;
  auto wanted = load<__user_cap_data_struct>(thread, from);
  if ((wanted.permitted & ~who.permitted) || (wanted.effective & ~wanted.permitted)) return -EPERM;
  who.permitted = wanted.permitted;
  who.effective = wanted.effective;
  return 0;
}

long controlCapabilities(Credentials &who, int option, unsigned long value) {
  uint64_t bit = value <= CAP_LAST_CAP ? uint64_t{1} << value : 0;
  switch (option) {
    case PR_GET_NO_NEW_PRIVS: return who.forbidsNewPrivileges;
    case PR_SET_NO_NEW_PRIVS:
      if (value != 1) return -EINVAL;
      who.forbidsNewPrivileges = true;
      return 0;
    case PR_GET_KEEPCAPS: return who.keepsCapabilities;
    case PR_SET_KEEPCAPS: who.keepsCapabilities = value; return 0;
    case PR_GET_SECUREBITS: return who.keepsCapabilities ? SECBIT_KEEP_CAPS : 0;
    case PR_SET_SECUREBITS:
      if (!who.can(CAP_SETPCAP)) return -EPERM;
      who.keepsCapabilities = value & (SECBIT_KEEP_CAPS | SECBIT_NO_SETUID_FIXUP);
      return 0;
    case PR_CAPBSET_READ: return bit ? (who.bounding & bit) != 0 : -EINVAL;
    case PR_CAPBSET_DROP:
      if (!who.can(CAP_SETPCAP)) return -EPERM;
      who.bounding &= ~bit;
      return bit ? 0 : -EINVAL;
    case PR_CAP_AMBIENT: return value == PR_CAP_AMBIENT_RAISE ? -EPERM : 0;
    default: return -EINVAL;
  }
}
