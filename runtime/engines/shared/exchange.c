// exchange A B: swaps the names of two files in one step, and exits with the error's number if that fails.
//
// Node has no renameat2, and `mv --exchange` needs coreutils 9.5. This is not a command of `tiny`, because any change
// to that program changes the built-in images.

enum { AT_FDCWD = -100, RENAME_EXCHANGE = 2, EINVAL = 22 };

#if defined(__x86_64__)
enum { RENAMEAT2 = 316, EXIT_GROUP = 231 };
static long call(long n, long a, long b, long c, long d, long e) {
  register long r10 __asm__("r10") = d, r8 __asm__("r8") = e;
  __asm__ volatile("syscall" : "+a"(n) : "D"(a), "S"(b), "d"(c), "r"(r10), "r"(r8) : "rcx", "r11", "memory");
  return n;
}
__asm__(".globl _start\n_start:\n mov %rsp,%rdi\n call start\n");
#elif defined(__aarch64__)
enum { RENAMEAT2 = 276, EXIT_GROUP = 94 };
static long call(long n, long a, long b, long c, long d, long e) {
  register long x8 __asm__("x8") = n, x0 __asm__("x0") = a, x1 __asm__("x1") = b;
  register long x2 __asm__("x2") = c, x3 __asm__("x3") = d, x4 __asm__("x4") = e;
  __asm__ volatile("svc 0" : "+r"(x0) : "r"(x8), "r"(x1), "r"(x2), "r"(x3), "r"(x4) : "memory");
  return x0;
}
__asm__(".globl _start\n_start:\n mov x0,sp\n b start\n");
#endif

// The stack starts with argc, followed by argv.
__attribute__((used)) void start(long *stack) {
  long error = stack[0] == 3 ? -call(RENAMEAT2, AT_FDCWD, stack[2], AT_FDCWD, stack[3], RENAME_EXCHANGE) : EINVAL;
  for (;;) call(EXIT_GROUP, error, 0, 0, 0, 0);
}
