// What the vDSO and the programs in init/ need of the processor, since they have no C library. This is C.
#pragma once

#if defined(__x86_64__)

#define VDSO(name) __vdso_##name
/** The entry point passes the stack to a function `run`. */
#define START_AT_RUN ".text; .globl _start; _start: mov %rsp, %rdi; call run"
#define FORK() call4(__NR_fork, 0, 0, 0, 0)
#define OPEN(path, flags) call3(__NR_open, (long)path, flags, 0)

// Each number of arguments has its own function, since other code would move the addresses in saved runs' hashes.
__attribute__((unused)) static long call2(long number, long a, void *b) {
  __asm__ volatile("syscall" : "+a"(number) : "D"(a), "S"(b) : "rcx", "r11", "memory");
  return number;
}

__attribute__((unused)) static long call3(long number, long a, long b, long c) {
  __asm__ volatile("syscall" : "+a"(number) : "D"(a), "S"(b), "d"(c) : "rcx", "r11", "memory");
  return number;
}

__attribute__((unused)) static long call4(long number, long a, long b, long c, long d) {
  register long r10 __asm__("r10") = d;
  __asm__ volatile("syscall" : "+a"(number) : "D"(a), "S"(b), "d"(c), "r"(r10) : "rcx", "r11", "memory");
  return number;
}

#elif defined(__aarch64__)

#define VDSO(name) __kernel_##name
#define START_AT_RUN ".text; .globl _start; _start: mov x0, sp; bl run"
#define FORK() call4(__NR_clone, SIGCHLD, 0, 0, 0)
#define OPEN(path, flags) call3(__NR_openat, AT_FDCWD, (long)path, flags)
#define call2(number, a, b) call4(number, a, (long)b, 0, 0)
#define call3(number, a, b, c) call4(number, a, b, c, 0)

static long call4(long number, long a, long b, long c, long d) {
  register long x8 __asm__("x8") = number;
  register long x0 __asm__("x0") = a;
  register long x1 __asm__("x1") = b;
  register long x2 __asm__("x2") = c;
  register long x3 __asm__("x3") = d;
  __asm__ volatile("svc 0" : "+r"(x0) : "r"(x8), "r"(x1), "r"(x2), "r"(x3) : "memory");
  return x0;
}

#endif
