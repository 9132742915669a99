// See table.h. In each entry, `t` is the calling thread and `a` holds the call's arguments.
#include "table.h"

#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <sys/socket.h>

#include "../memory-limit.h"
#include "../processor/missing-calls.h"
#include "clocks.h"
#include "computer.h"
#include "control.h"
#include "file-data.h"
#include "file-names.h"
#include "file-status.h"
#include "futexes.h"
#include "io.h"
#include "ipc.h"
#include "locks.h"
#include "mappings.h"
#include "polling.h"
#include "processes.h"
#include "signals.h"
#include "sockets.h"
#include "timers.h"
#include "users.h"

// Calls that are newer than some systems' headers.
#define __NR_cachestat 451
#define __NR_fchmodat2 452
#define __NR_map_shadow_stack 453
#define __NR_statmount 457
#define __NR_listmount 458
#define __NR_mseal 462

/** For a call that never blocks, and gives the same result whenever calls come in the same order. */
#define ALLOW(name) \
  CallRule { __NR_##name }
#define HANDLE(name, result) HANDLE_IF(name, 0, 0, result)
#define HANDLE_IF(name, argument, bits, result)                                                                  \
  CallRule {                                                                                                     \
    __NR_##name, []([[maybe_unused]] Thread &t, [[maybe_unused]] const Arguments &a) -> long { return result; }, \
        argument, bits                                                                                           \
  }
/** Like ALLOW, but the breakpoints must hear of the call. See `isOnlyObserved` in code/observed-calls.h. */
#define OBSERVE(name) HANDLE(name, passThrough)
#define OBSERVE_IF_EQUAL(name, argument, value)                                                         \
  CallRule {                                                                                            \
    __NR_##name, [](Thread &, const Arguments &) -> long { return passThrough; }, argument, value, true \
  }

constexpr std::initializer_list<CallRule> callRules = {
    // Reading and writing
    HANDLE(read, readBuffers(t, a[0], Buffers(a[1], a[2]))),
    HANDLE(readv, readBuffers(t, a[0], Buffers(t, a[1], a[2]))),
    HANDLE(pread64, a[3] < 0 ? -EINVAL : readBuffers(t, a[0], Buffers(a[1], a[2]), a[3])),
    HANDLE(preadv, a[3] < 0 ? -EINVAL : readBuffers(t, a[0], Buffers(t, a[1], a[2]), a[3])),
    HANDLE(preadv2, readBuffers(t, a[0], Buffers(t, a[1], a[2]), a[3], a[5])),
    HANDLE(write, writeBuffers(t, a[0], Buffers(a[1], a[2]))),
    HANDLE(writev, writeBuffers(t, a[0], Buffers(t, a[1], a[2]))),
    HANDLE(pwrite64, a[3] < 0 ? -EINVAL : writeBuffers(t, a[0], Buffers(a[1], a[2]), a[3])),
    HANDLE(pwritev, a[3] < 0 ? -EINVAL : writeBuffers(t, a[0], Buffers(t, a[1], a[2]), a[3])),
    HANDLE(pwritev2, writeBuffers(t, a[0], Buffers(t, a[1], a[2]), a[3], a[5])),
    HANDLE(sendfile, copyBetween(t, a[1], a[2], a[0], 0, a[3])),
    HANDLE(copy_file_range, copyBetween(t, a[0], a[1], a[2], a[3], a[4])),
    HANDLE(splice, copyBetween(t, a[0], a[1], a[2], a[3], a[4], !(a[5] & SPLICE_F_NONBLOCK))),
    ALLOW(lseek),
    ALLOW(fadvise64),
    ALLOW(readahead),
    ALLOW(sync_file_range),

    // Descriptors
    HANDLE(close, closeRange(t, a[0], a[0])),
    HANDLE(close_range, closeRange(t, a[0], a[1])),
    HANDLE(dup2, closeRange(t, a[1], a[1])),
    HANDLE(dup3, closeRange(t, a[1], a[1])),
    HANDLE_IF(fcntl, 1, ~unsigned{F_GETFD | F_SETFD | F_GETFL}, controlDescriptor(t, a[0], a[1], a[2])),
    HANDLE_IF(ioctl, 1, ~unsigned{TCGETS}, controlDevice(t, a[0], a[1], a[2])),
    HANDLE(flock, lockFile(t, a[0], a[1] | LOCK_NB, !(a[1] & LOCK_NB))),
    ALLOW(dup),
    ALLOW(pipe),
    ALLOW(pipe2),
    ALLOW(eventfd),
    ALLOW(eventfd2),
    ALLOW(memfd_create),
    ALLOW(inotify_init),
    ALLOW(inotify_init1),
    ALLOW(inotify_add_watch),
    ALLOW(inotify_rm_watch),

    // Polling
    HANDLE(poll, pollArray(t, a[0], a[1], fromMilliseconds(a[2]), 0)),
    HANDLE(ppoll, pollArray(t, a[0], a[1], loadTimeout(t, a[2]), a[3])),
    HANDLE(select, selectWithTimeval(t, a[0], {a[1], a[2], a[3]}, a[4])),
    HANDLE(pselect6, selectWithMask(t, a[0], {a[1], a[2], a[3]}, a[4], a[5])),
    HANDLE(epoll_wait, waitOnEpoll(t, a[0], a[1], a[2], fromMilliseconds(a[3]), 0)),
    HANDLE(epoll_pwait, waitOnEpoll(t, a[0], a[1], a[2], fromMilliseconds(a[3]), a[4])),
    HANDLE(epoll_pwait2, waitOnEpoll(t, a[0], a[1], a[2], loadTimeout(t, a[3]), a[4])),
    ALLOW(epoll_create),
    ALLOW(epoll_create1),
    ALLOW(epoll_ctl),

    // Names of files
    HANDLE(open, openFile(t, {AT_FDCWD, a[0]}, a[1], a[2])),
    HANDLE(openat, openFile(t, {a[0], a[1]}, a[2], a[3])),
    HANDLE(creat, openFile(t, {AT_FDCWD, a[0]}, O_WRONLY | O_CREAT | O_TRUNC, a[1])),
    HANDLE(mkdir, makeFolder(t, {AT_FDCWD, a[0]}, a[1])),
    HANDLE(mkdirat, makeFolder(t, {a[0], a[1]}, a[2])),
    HANDLE(mknod, makeNode(t, {AT_FDCWD, a[0]}, a[1])),
    HANDLE(mknodat, makeNode(t, {a[0], a[1]}, a[2])),
    HANDLE(symlink, makeSymbolicLink(t, a[0], {AT_FDCWD, a[1]})),
    HANDLE(symlinkat, makeSymbolicLink(t, a[0], {a[1], a[2]})),
    HANDLE(link, makeHardLink(t, {AT_FDCWD, a[0]}, {AT_FDCWD, a[1]}, 0)),
    HANDLE(linkat, makeHardLink(t, {a[0], a[1]}, {a[2], a[3]}, a[4])),
    HANDLE(unlink, removeFile(t, {AT_FDCWD, a[0]}, 0)),
    HANDLE(unlinkat, removeFile(t, {a[0], a[1]}, a[2])),
    HANDLE(rmdir, removeFile(t, {AT_FDCWD, a[0]}, AT_REMOVEDIR)),
    HANDLE(rename, renameFile(t, {AT_FDCWD, a[0]}, {AT_FDCWD, a[1]}, 0)),
    HANDLE(renameat, renameFile(t, {a[0], a[1]}, {a[2], a[3]}, 0)),
    HANDLE(renameat2, renameFile(t, {a[0], a[1]}, {a[2], a[3]}, a[4])),
    HANDLE(chroot, changeRoot(t)),
    HANDLE(umask, setCreationMask(t, a[0])),
    ALLOW(getcwd),
    HANDLE(chdir, enterFolder(t, locateAt(t, AT_FDCWD, a[0]))),
    HANDLE(fchdir, enterFolder(t, locateDescriptor(t, a[0]))),

    // Contents of files
    HANDLE(truncate, truncatePath(t, locateAt(t, AT_FDCWD, a[0]), a[1])),
    HANDLE(ftruncate, truncateDescriptor(t, a[0], a[1])),
    HANDLE(fallocate, allocateSpace(t, a[0], a[1], a[2], a[3])),
    HANDLE(fsync, syncDescriptor(t, a[0])),
    HANDLE(fdatasync, syncDescriptor(t, a[0])),
    HANDLE(sync, syncEverything(t)),
    HANDLE(syncfs, syncEverything(t)),

    // Attributes of files
    HANDLE(stat, getStatus(t, locateAt(t, AT_FDCWD, a[0]), a[1])),
    HANDLE(lstat, getStatus(t, locateAt(t, AT_FDCWD, a[0], AT_SYMLINK_NOFOLLOW), a[1])),
    HANDLE(fstat, getStatus(t, locateDescriptor(t, a[0]), a[1])),
    HANDLE(newfstatat, getStatus(t, locateAt(t, a[0], a[1], a[3]), a[2])),
    HANDLE(statx, getExtendedStatus(t, locateAt(t, a[0], a[1], a[2]), a[4])),
    HANDLE(statfs, getSpace(t, locateAt(t, AT_FDCWD, a[0]), a[1])),
    HANDLE(fstatfs, getSpace(t, locateDescriptor(t, a[0]), a[1])),
    HANDLE(access, checkAccess(t, locateAt(t, AT_FDCWD, a[0]), a[1], 0)),
    HANDLE(faccessat, checkAccess(t, locateAt(t, a[0], a[1]), a[2], 0)),
    HANDLE(faccessat2, checkAccess(t, locateAt(t, a[0], a[1], a[3]), a[2], a[3])),
    HANDLE(readlink, readLink(t, locateAt(t, AT_FDCWD, a[0], AT_SYMLINK_NOFOLLOW), a[1], a[2])),
    HANDLE(readlinkat, readLink(t, locateAt(t, a[0], a[1], AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH), a[2], a[3])),
    HANDLE(getdents64, listFolder(t, a[0], a[1], a[2])),
    HANDLE(chmod, changeMode(t, locateAt(t, AT_FDCWD, a[0]), a[1])),
    HANDLE(fchmod, changeMode(t, locateDescriptor(t, a[0]), a[1])),
    HANDLE(fchmodat, changeMode(t, locateAt(t, a[0], a[1]), a[2])),
    HANDLE(chown, changeOwner(t, locateAt(t, AT_FDCWD, a[0]), a[1], a[2])),
    HANDLE(lchown, changeOwner(t, locateAt(t, AT_FDCWD, a[0], AT_SYMLINK_NOFOLLOW), a[1], a[2])),
    HANDLE(fchown, changeOwner(t, locateDescriptor(t, a[0]), a[1], a[2])),
    HANDLE(fchownat, changeOwner(t, locateAt(t, a[0], a[1], a[4]), a[2], a[3])),
    HANDLE(utime, changeTimes(t, AT_FDCWD, a[0], a[1], TimeUnit::Seconds, 0)),
    HANDLE(utimes, changeTimes(t, AT_FDCWD, a[0], a[1], TimeUnit::Microseconds, 0)),
    HANDLE(futimesat, changeTimes(t, a[0], a[1], a[2], TimeUnit::Microseconds, 0)),
    HANDLE(utimensat, changeTimes(t, a[0], a[1], a[2], TimeUnit::Nanos, a[3])),
    ALLOW(getxattr),
    ALLOW(lgetxattr),
    ALLOW(fgetxattr),
    ALLOW(listxattr),
    ALLOW(llistxattr),
    ALLOW(flistxattr),
    HANDLE(setxattr, setExtendedAttribute(t, a[1])),
    HANDLE(lsetxattr, setExtendedAttribute(t, a[1])),
    HANDLE(fsetxattr, setExtendedAttribute(t, a[1])),
    HANDLE(removexattr, -ENOTSUP),
    HANDLE(lremovexattr, -ENOTSUP),
    HANDLE(fremovexattr, -ENOTSUP),

    // Memory
    HANDLE_IF(mmap, 3, MAP_SHARED | MAP_HUGETLB | MAP_FIXED, mapMemory(t, a[2], a[3], a[4])),
    HANDLE_IF(mprotect, 2, PROT_WRITE, makeWritable(t, a[0], a[1])),
    HANDLE_IF(madvise, 2, MADV_FREE, adviseOnMemory(t, a[2])),
    HANDLE(msync, syncMapping(t, a[0], a[1], a[2])),
    HANDLE(mincore, getResidentPages(t, a[1], a[2])),
    HANDLE(futex, operateOnFutex(t, a[0], a[1], a[2], a[3], a[4], a[5])),
    HANDLE(munmap, (measureBeforeRelease(*t.process, a[1]), unmapMemory(*t.process))),
    ALLOW(brk),
    OBSERVE(mremap),
    ALLOW(membarrier),
    HANDLE(mlock, 0),
    HANDLE(mlock2, 0),
    HANDLE(mlockall, 0),
    HANDLE(munlock, 0),
    HANDLE(munlockall, 0),

    // Sockets
    HANDLE(socket, createSocket(t, a[0], a[1], a[2])),
    HANDLE(socketpair, static_cast<int>(a[0]) == AF_UNIX ? passThrough : -EOPNOTSUPP),
    HANDLE(bind, bindSocket(t, a[0], a[1], a[2])),
    HANDLE(connect, connectSocket(t, a[0], a[1], a[2])),
    HANDLE(listen, listenOnSocket(t, a[0])),
    HANDLE(accept, acceptConnection(t, a[0], a[1], a[2], 0)),
    HANDLE(accept4, acceptConnection(t, a[0], a[1], a[2], a[3])),
    HANDLE(shutdown, shutDownSocket(t, a[0], a[1])),
    HANDLE(getsockname, getOwnAddress(t, a[0], a[1], a[2])),
    HANDLE(getpeername, getPeerAddress(t, a[0], a[1], a[2])),
    HANDLE(setsockopt, setSocketOption(t, a[0], a[1], a[2], a[3], a[4])),
    HANDLE(getsockopt, getSocketOption(t, a[0], a[1], a[2], a[3], a[4])),
    HANDLE(sendto, sendTo(t, a[0], Buffers(a[1], a[2]), a[3], a[4], a[5])),
    HANDLE(recvfrom, receiveFrom(t, a[0], Buffers(a[1], a[2]), a[3], a[4], a[5])),
    HANDLE(sendmsg, sendMessage(t, a[0], a[1], a[2])),
    HANDLE(recvmsg, receiveMessage(t, a[0], a[1], a[2])),
    HANDLE(sendmmsg, transferMessages(t, a[0], a[1], a[2], a[3], POLLOUT)),
    HANDLE(recvmmsg, transferMessages(t, a[0], a[1], a[2], a[3], POLLIN)),

    // Processes. A loop may wait for getppid to change, so that call must give others a turn.
    HANDLE(clone, cloneTask(a[0])),
    HANDLE(exit, exitThread(t)),
    HANDLE(wait4, waitForChild(t, a[2], a[3])),
    HANDLE(waitid, waitForChildInfo(t, a[2], a[3], a[4])),
    HANDLE(prctl, controlProcess(t, a[0], a[1])),
    HANDLE(arch_prctl, controlArchitecture(a[0])),
    HANDLE(fork, passThrough),
    HANDLE(vfork, passThrough),
    HANDLE(execve, runFile(t, locateAt(t, AT_FDCWD, a[0]))),
    HANDLE(execveat, runFile(t, locateAt(t, a[0], a[1], a[4]))),
    HANDLE(exit_group, exitProcess(t, a[0])),
    HANDLE(getppid, passThrough),
    ALLOW(getpid),
    ALLOW(gettid),
    ALLOW(getpgrp),
    ALLOW(getpgid),
    ALLOW(setpgid),
    ALLOW(getsid),
    ALLOW(setsid),
    ALLOW(set_tid_address),
    ALLOW(set_robust_list),
    ALLOW(get_robust_list),

    // Signals
    HANDLE(kill, signalProcesses(t, a[0], a[1])),
    HANDLE(rt_sigqueueinfo, signalProcesses(t, a[0], a[1])),
    HANDLE(tkill, signalThread(t, a[0], a[1])),
    HANDLE(tgkill, signalThread(t, a[1], a[2])),
    HANDLE(rt_tgsigqueueinfo, signalThread(t, a[1], a[2])),
    HANDLE(pause, park(t)),
    HANDLE(rt_sigsuspend, a[0] ? park(t, a[0]) : -EFAULT),
    HANDLE(rt_sigtimedwait, waitForSignal(t, a[0], a[1], a[2])),
    HANDLE(signalfd, openSignalFile(t, a[0], a[1], 0)),
    HANDLE(signalfd4, openSignalFile(t, a[0], a[1], a[3])),
    HANDLE(rt_sigpending, passThrough),
    OBSERVE_IF_EQUAL(rt_sigaction, 0, SIGTRAP),
    ALLOW(rt_sigprocmask),
    ALLOW(rt_sigreturn),
    ALLOW(sigaltstack),

    // Clocks
    HANDLE(clock_gettime, getClockTime(t, a[0], a[1])),
    HANDLE(clock_getres, getClockResolution(t, a[0], a[1])),
    HANDLE(gettimeofday, getTimeOfDay(t, a[0], a[1])),
    HANDLE(time, getSeconds(t, a[0])),
    HANDLE(times, getProcessTimes(t, a[0])),
    HANDLE(getrusage, getUsage(t, a[0], a[1])),
    HANDLE(adjtimex, getClockDiscipline(t, a[0])),
    HANDLE(clock_adjtime, getClockDiscipline(t, a[1])),
    HANDLE(nanosleep, sleepOnClock(t, CLOCK_MONOTONIC, 0, a[0], a[1])),
    HANDLE(clock_nanosleep, sleepOnClock(t, a[0], a[1], a[2], a[3])),
    HANDLE(sched_yield, yieldCpu(t)),

    // Timers
    HANDLE(alarm, setAlarm(t, a[0])),
    HANDLE(setitimer, setIntervalTimer(t, a[0], a[1], a[2])),
    HANDLE(getitimer, setIntervalTimer(t, a[0], {}, a[1])),
    HANDLE(timer_create, createPosixTimer(t, a[0], a[1], a[2])),
    HANDLE(timer_settime, setPosixTimer(t, a[0], a[1], a[2], a[3])),
    HANDLE(timer_gettime, setPosixTimer(t, a[0], 0, {}, a[1])),
    HANDLE(timer_getoverrun, getTimerOverruns(t, a[0])),
    HANDLE(timer_delete, deletePosixTimer(t, a[0])),
    HANDLE(timerfd_create, createTimerFile(t, a[0], a[1])),
    HANDLE(timerfd_settime, setTimerFile(t, a[0], a[1], a[2], a[3])),
    HANDLE(timerfd_gettime, setTimerFile(t, a[0], 0, {}, a[1])),

    // Users
    HANDLE(getuid, t.credentials.user.real),
    HANDLE(geteuid, t.credentials.user.effective),
    HANDLE(setfsuid, t.credentials.user.effective),
    HANDLE(getgid, t.credentials.group.real),
    HANDLE(getegid, t.credentials.group.effective),
    HANDLE(setfsgid, t.credentials.group.effective),
    HANDLE(getresuid, getAllIds(t, IdKind::User, a[0], a[1], a[2])),
    HANDLE(getresgid, getAllIds(t, IdKind::Group, a[0], a[1], a[2])),
    HANDLE(setuid, setId(t, IdKind::User, a[0])),
    HANDLE(setgid, setId(t, IdKind::Group, a[0])),
    HANDLE(setreuid, setTwoIds(t, IdKind::User, a[0], a[1])),
    HANDLE(setregid, setTwoIds(t, IdKind::Group, a[0], a[1])),
    HANDLE(setresuid, setAllIds(t, IdKind::User, a[0], a[1], a[2])),
    HANDLE(setresgid, setAllIds(t, IdKind::Group, a[0], a[1], a[2])),
    HANDLE(getgroups, getGroups(t, a[0], a[1])),
    HANDLE(setgroups, setGroups(t, a[0], a[1])),
    HANDLE(capget, getCapabilities(t, a[0], a[1])),
    HANDLE(capset, setCapabilities(t, a[0], a[1])),

    // System V
    HANDLE(semop, operateOnSemaphores(t, a[1], a[2], 0)),
    HANDLE(semtimedop, operateOnSemaphores(t, a[1], a[2], a[3])),
    HANDLE(semctl, controlSemaphores(t, a[2], a[3])),
    HANDLE(msgsnd, transferMessage(t, 3, EAGAIN)),
    HANDLE(msgrcv, transferMessage(t, 4, ENOMSG)),
    HANDLE(msgctl, controlQueue(t, a[1], a[2])),
    HANDLE(shmctl, controlSharedMemory(t, a[1], a[2])),
    HANDLE_IF(shmget, 2, SHM_HUGETLB, -ENOMEM),
    ALLOW(semget),
    ALLOW(msgget),
    OBSERVE(shmat),
    ALLOW(shmdt),

    // The computer
    HANDLE(getrandom, storeRandomBytes(t, Buffers(a[0], a[1]))),
    HANDLE(uname, getSystemName(t, a[0])),
    HANDLE(sysinfo, getSystemInfo(t, a[0])),
    HANDLE(getcpu, getCpu(t, a[0], a[1])),
    HANDLE(sched_getaffinity, getAffinity(t, a[0], a[1], a[2])),
    HANDLE(sched_setaffinity, setAffinity(t, a[0], a[1], a[2])),
    HANDLE(sched_setscheduler, setPolicy(a[0], a[1])),
    HANDLE(sched_rr_get_interval, getTimeSlice(t, a[1])),
    HANDLE(getpriority, getPriority(t)),
    HANDLE(setpriority, setPriority(t, a[2])),
    HANDLE(getrlimit, setResourceLimit(t, a[0], 0, a[1])),
    HANDLE(setrlimit, setResourceLimit(t, a[0], a[1], 0)),
    HANDLE(prlimit64, setResourceLimit(t, a[1], a[2], a[3])),
    HANDLE(ioprio_get, 0),
    HANDLE(ioprio_set, 0),
    HANDLE(personality, 0),
    ALLOW(sched_getparam),
    ALLOW(sched_setparam),
    ALLOW(sched_getscheduler),
    ALLOW(sched_get_priority_min),
    ALLOW(sched_get_priority_max),

    // Docker refuses these too.
    HANDLE(mount, -EPERM),
    HANDLE(umount2, -EPERM),
    HANDLE(pivot_root, -EPERM),
    HANDLE(unshare, -EPERM),
    HANDLE(setns, -EPERM),
    HANDLE(sethostname, -EPERM),
    HANDLE(setdomainname, -EPERM),
    HANDLE(settimeofday, -EPERM),
    HANDLE(clock_settime, -EPERM),
    HANDLE(reboot, -EPERM),
    HANDLE(syslog, -EPERM),
    HANDLE(bpf, -EPERM),
    HANDLE(perf_event_open, -EPERM),
    HANDLE(userfaultfd, -EPERM),
    HANDLE(keyctl, -EPERM),
    HANDLE(add_key, -EPERM),
    HANDLE(request_key, -EPERM),
    HANDLE(kcmp, -EPERM),
    HANDLE(get_mempolicy, -EPERM),
    HANDLE(set_mempolicy, -EPERM),
    HANDLE(mbind, -EPERM),
    HANDLE(move_pages, -EPERM),
    HANDLE(migrate_pages, -EPERM),

    // Programs probe for these, and do without them.
    HANDLE(io_uring_setup, -ENOSYS),
    HANDLE(io_uring_enter, -ENOSYS),
    HANDLE(io_uring_register, -ENOSYS),
    HANDLE(io_setup, -ENOSYS),
    HANDLE(rseq, -ENOSYS),
    HANDLE(clone3, -ENOSYS),
    HANDLE(openat2, -ENOSYS),
    HANDLE(fchmodat2, -ENOSYS),
    HANDLE(pidfd_open, -ENOSYS),
    HANDLE(pidfd_send_signal, -ENOSYS),
    HANDLE(pkey_alloc, -ENOSYS),
    HANDLE(futex_waitv, -ENOSYS),
    HANDLE(landlock_create_ruleset, -ENOSYS),
    HANDLE(name_to_handle_at, -ENOSYS),
    HANDLE(sched_getattr, -ENOSYS),
    HANDLE(sched_setattr, -ENOSYS),
    HANDLE(cachestat, -ENOSYS),
    HANDLE(map_shadow_stack, -ENOSYS),
    HANDLE(statmount, -ENOSYS),
    HANDLE(listmount, -ENOSYS),
    HANDLE(mseal, -ENOSYS),
};
