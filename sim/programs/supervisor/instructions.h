// What a program can do without a system call: read the CPU's clock and identity, or wait in a loop.
#pragma once

#include "tasks.h"

/** Many AMD processors can't. */
inline bool canTrapCpuid;

void trapInstructions();
/** After a SIGSEGV. Returns false if the fault is the program's own. */
bool emulateInstruction(Thread &thread);
bool parkIfSpinning(Thread &thread);
/** Whether its next instruction can be single-stepped without a trace that the program could see. */
bool canStep(const Thread &thread);
