// All that the supervisor needs to know about the processor. build.sh compiles either amd64.cpp or arm64.cpp.
#pragma once

#include <sys/user.h>

#include "../base.h"

struct Thread;

using Arguments = std::array<long, 6>;

struct Processor {
  /** As uname, an ELF header and a seccomp filter name it. */
  const char *name;
  int elfMachine;
  unsigned auditArchitecture;
  std::string_view callInstruction;
  /** A breakpoint. Its size divides the address of every instruction. */
  std::string_view trapInstruction;
  /** The si_code of a breakpoint's SIGTRAP, and how far the thread has then moved past the breakpoint. */
  int trapCode;
  int bytesPastTrap;
  /** Whether Linux restarts a call with the first argument of the last call that it has really begun. */
  bool restartsWithLastArgument;
};
extern const Processor processor;

struct Registers {
  user_regs_struct general{};
  /** The number of the system call that the thread is in. Linux skips a call whose number is `noCall`. */
  long call = 0;

  Address instruction() const;
  Address stack() const;
  /** On arm64, the result replaces the first argument, so read them only from the registers at a call's entry. */
  Arguments arguments() const;
  long result() const;
  void setInstruction(Address address);
  void setArguments(const Arguments &values);
  void setResult(long value);
  /** Rewinds the thread from a call's end to its instruction, which then makes `call`. Sets `call` to `noCall`. */
  void rewindCall();
};
constexpr long noCall = -1;

Registers registersOf(const Thread &thread);
void setRegisters(const Thread &thread, Registers registers);
/** The usual ones leave out x86-64's x87 unit. */
enum class RegisterSet { Usual, All };
/** The registers that a computation may change, as bytes. */
string computationState(const Thread &thread, const Registers &registers, RegisterSet set);

// What programs can learn without a system call.

/** Call it once, in the supervisor. It warns of whatever this computer can't hide. */
void trapInstructions();
/** For a new process, before it executes its command. Returns false on failure. */
bool trapCounter();
bool runs64BitProgram(const Thread &thread);
/** Before a new program's first instruction. It may use `runCall`. */
void prepareProcessor(Thread &thread);
/** An entry of the auxiliary vector, without the features that would keep a run from repeating. */
uint64_t withoutHiddenFeatures(uint64_t type, uint64_t value);
/** The text of /proc/cpuinfo. */
string describeCpu();
/** After a SIGSEGV. Returns false if the fault is the program's own. */
bool emulateInstruction(Thread &thread);

// Following a program's code.

/** Returns false before a system call or a breakpoint, and at a fault. */
bool stepInstruction(Thread &thread);
/** 1 before a function call and -1 before a return, if those don't move the stack pointer. Otherwise 0. */
int callDepthChange(const Thread &thread, const Registers &registers);
/** For a thread at the first instruction of a function. */
Address returnAddress(const Thread &thread, const Registers &registers);
/**
 * Whether the next instruction writes to memory outside the stack, as most that lose an update do. It knows only the
 * common ones, and a mistake costs no more than a hold at a dull place.
 */
bool isBeforeStore(const Thread &thread);
/** Takes the four bytes on either side of a place. It is true for most of Go's functions, and for few other places. */
bool looksLikeGoFunction(uint32_t before, uint32_t first);
