// See dispatch.h.
#include "dispatch.h"

#include <linux/filter.h>
#include <linux/seccomp.h>

#include "calls/table.h"

constexpr size_t callNumbersMax = 512;
constexpr size_t deniedNamesMax = 50;

constexpr struct {
  short number;
  char name[24];
} callNames[] = {
#include "call-names.inc"
};

string callName(long number) {
  for (const auto &known : callNames) {
    if (known.number == number) return known.name;
  }
  return "syscall_" + to_string(number);
}

long deny(const string &name, int error) {
  // Each is reported once a second, so that the kernel can tell whether an exit follows it.
  static std::set<string> reported;
  static long reportedSecond;
  if (std::exchange(reportedSecond, now() / second) != now() / second) reported.clear();
  if (reported.size() < deniedNamesMax && reported.insert(name).second) kernel::notify({"denied", name});
  return -error;
}

/**
 * A call without a handler is let through, and costs no stop. One with `bits` stops only if its argument has any of
 * them. All others stop, including those that the table doesn't know. Calls of another architecture fail.
 */
static vector<sock_filter> compileFilter() {
  auto loadField = [](unsigned offset) { return sock_filter{BPF_LD | BPF_W | BPF_ABS, 0, 0, offset}; };
  auto unlessEqualSkip = [](unsigned value, uint8_t count) { return sock_filter{BPF_JMP | BPF_JEQ, 0, count, value}; };
  const sock_filter allow{BPF_RET, 0, 0, SECCOMP_RET_ALLOW};
  const sock_filter trap{BPF_RET, 0, 0, SECCOMP_RET_TRACE};
  vector<sock_filter> code{loadField(offsetof(seccomp_data, arch)),
                           {BPF_JMP | BPF_JEQ, 1, 0, processor.auditArchitecture},
                           {BPF_RET, 0, 0, SECCOMP_RET_ERRNO | ENOSYS},
                           loadField(offsetof(seccomp_data, nr))};
  for (const CallRule &rule : callRules) {
    if (rule.number == noCall) continue;
    if (!rule.handler) code.insert(code.end(), {unlessEqualSkip(rule.number, 1), allow});
    if (!rule.bits) continue;
    sock_filter loadArgument = loadField(offsetof(seccomp_data, args) + sizeof(long) * rule.argument);
    sock_filter unlessAnySkip{BPF_JMP | BPF_JSET, 0, 1, rule.bits};
    sock_filter test = rule.isExact ? unlessEqualSkip(rule.bits, 1) : unlessAnySkip;
    code.insert(code.end(), {unlessEqualSkip(rule.number, 4), loadArgument, test, trap, allow});
  }
  code.push_back(trap);
  return code;
}

/** It is compiled once, and each new process has a copy from its fork. */
static vector<sock_filter> filterCode = compileFilter();

bool installFilter() {
  sock_fprog program{static_cast<unsigned short>(filterCode.size()), filterCode.data()};
  return syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_SPEC_ALLOW, &program) == 0;
}

static auto handlersByNumber() {
  std::array<decltype(CallRule::handler), callNumbersMax> handlers{};
  for (const CallRule &rule : callRules) {
    if (rule.number != noCall) handlers.at(rule.number) = rule.handler;
  }
  return handlers;
}

long handleCall(Thread &thread) {
  static const auto handlers = handlersByNumber();
  size_t number = thread.registers.call;
  if (number >= handlers.size() || !handlers[number]) return deny(callName(number));
  try {
    return handlers[number](thread, argumentsOf(thread));
  } catch (const CallError &error) {
    return -error.code;
  }
}
