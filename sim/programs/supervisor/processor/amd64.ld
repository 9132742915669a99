/* The names under which programs look for the vDSO's functions. */
VERSION {
  LINUX_2.6 { global: __vdso_*; local: *; };
}
