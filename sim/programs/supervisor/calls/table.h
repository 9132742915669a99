// What happens to each system call. A call that the table doesn't list is denied.
#pragma once

#include "blocking.h"

struct CallRule {
  /** It is `noCall` if this processor lacks the call. */
  int number;
  /** Without one, the call goes to the real kernel and the thread doesn't stop. */
  long (*handler)(Thread &thread, const Arguments &arguments) = nullptr;
  /** If there are bits, the thread stops only when this argument has one of them. */
  unsigned argument = 0;
  unsigned bits = 0;
  /** Whether the argument must equal them instead. */
  bool isExact = false;
};

extern const std::initializer_list<CallRule> callRules;
