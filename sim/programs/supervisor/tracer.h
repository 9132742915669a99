// Drives threads with ptrace. At most one of them runs, so whatever the real kernel does happens in a fixed order.
//
// A seccomp filter lets harmless calls through, and stops a thread at the entry of any other. The supervisor then has
// three choices. It can let the call go on, skip it and set its result, or have the thread make other real calls in its
// place (`runCall`). The last way opens files and sockets in the program's own table of descriptors.
#pragma once

#include <sys/ptrace.h>

#include "tasks.h"

using SignalSet = uint64_t;
constexpr SignalSet signalBit(int signal) { return SignalSet{1} << (signal - 1); }

/** Thrown when the thread that was let run has died. */
struct ThreadEnded {};

/** Lets the thread run, and returns the status of its next stop. */
int step(Thread &thread, __ptrace_request how, int signal = 0);
/** Returns false if the instruction faults. Only processor/ knows which instructions may be stepped. */
bool singleStep(Thread &thread);
/** Notes the deaths of other threads meanwhile, and runs the watchdog. Throws ThreadEnded if this one dies. */
int awaitStop(Thread &thread);
/** Runs the program up to its next trapped call. Returns false if the thread must let others run first. */
bool runToNextCall(Thread &thread);

Arguments argumentsOf(const Thread &thread);
/** Makes a thread that is in a call carry out this real call, which must not block. It may be used repeatedly. */
long runCall(Thread &thread, long number, const Arguments &arguments);
/** Carries out the thread's own call, perhaps with another value for one argument. */
long runOwnCall(Thread &thread);
long runOwnCall(Thread &thread, int index, long value);
/** Lets `makeCalls` use `runCall` on a thread that is in no call, and then restores the thread's registers. */
void runCallsBetweenInstructions(Thread &thread, const std::function<void()> &makeCalls);
/** Gives the thread back its own registers, with this result of its call. */
void setResult(Thread &thread, long result);

SignalSet blockedSignals(const Thread &thread);
void setBlockedSignals(const Thread &thread, SignalSet blocked);

/** Returns once it is gone. */
void killProcess(Process &process);
[[noreturn]] void killAllAndExit(int code);
