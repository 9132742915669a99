// The calls in the table that a processor lacks. On arm64, the C library makes newer calls in their place.
#pragma once

#include "processor.h"

#ifdef __aarch64__
#define __NR_access noCall
#define __NR_alarm noCall
#define __NR_arch_prctl noCall
#define __NR_chmod noCall
#define __NR_chown noCall
#define __NR_creat noCall
#define __NR_dup2 noCall
#define __NR_epoll_create noCall
#define __NR_epoll_wait noCall
#define __NR_eventfd noCall
#define __NR_fork noCall
#define __NR_futimesat noCall
#define __NR_getpgrp noCall
#define __NR_inotify_init noCall
#define __NR_lchown noCall
#define __NR_link noCall
#define __NR_lstat noCall
#define __NR_mkdir noCall
#define __NR_mknod noCall
#define __NR_open noCall
#define __NR_pause noCall
#define __NR_pipe noCall
#define __NR_poll noCall
#define __NR_readlink noCall
#define __NR_rename noCall
#define __NR_rmdir noCall
#define __NR_select noCall
#define __NR_signalfd noCall
#define __NR_stat noCall
#define __NR_symlink noCall
#define __NR_time noCall
#define __NR_unlink noCall
#define __NR_utime noCall
#define __NR_utimes noCall
#define __NR_vfork noCall
#endif
