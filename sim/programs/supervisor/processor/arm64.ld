/* The names under which programs look for the vDSO's functions. Linux has no others for arm64 that tell the time. */
VERSION {
  LINUX_2.6.39 { global: __kernel_clock_gettime; __kernel_gettimeofday; local: *; };
}
