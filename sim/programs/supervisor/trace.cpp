// See trace.h.
#include "trace.h"

#include <bit>

#include "calls/blocking.h"
#include "dispatch.h"
#include "setup.h"

static uint64_t traceHash;
static string traceText;

static string describeResult(long result) {
  if (result == passThrough) return "?";
  const char *error = result < 0 && result >= -EHWPOISON ? strerrorname_np(-result) : nullptr;
  return error ? error : to_string(result);
}

void traceCall(const Thread &thread, long result) {
  long number = thread.registers.call;
  long place = thread.registers.instruction();
  Arguments arguments = argumentsOf(thread);
  for (long word : {now(), long{thread.id}, number, place, arguments[0], arguments[1], arguments[2], result}) {
    traceHash = (std::rotl(traceHash, 23) ^ word) * 0x9e3779b97f4a7c15;
  }
  if (!setup.sendsTrace) return;
  traceText += formatted("%ld %d %s(%#lx, %#lx, %#lx) at %#lx = %s\n", now(), thread.id, callName(number).c_str(),
                         arguments[0], arguments[1], arguments[2], place, describeResult(result).c_str());
}

uint64_t flushTrace() {
  if (!traceText.empty()) kernel::notify({"trace", std::exchange(traceText, "")});
  return traceHash >> 12;
}
