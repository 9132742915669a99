// The page through which the supervisor shares simulated time with the vDSO.
#pragma once

/** Times are in nanoseconds. */
struct ClockPage {
  /** Since the container's start. */
  long now;
  long wallOffset;
  long monotonicOffset;
  /** By the running thread, since its last system call. */
  long readings;
  /** One bit for each depth of its stack at those readings, by a hash. The vDSO passes it on when it yields. */
  unsigned long depths;
};

static const long vdsoAddress = 0x6f0000000000;
static const long clockPageOffset = 8192;
/** A thread that only watches the clock yields after this many readings. */
static const long clockReadingsMax = 500;
