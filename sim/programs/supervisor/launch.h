// Starts commands in the container, and gives each new program the simulated clock and seeded random bytes.
#pragma once

#include "tasks.h"

using Printer = std::function<void(int stream, const string &data)>;

/** Puts the vDSO and the clock's page into shared memory, which each program maps. Call it before any launch. */
void shareVdso();
/** The first command becomes process 1. Returns the id. `onExit` may run before that. */
int launch(const vector<string> &command, const Printer &print, const std::function<void(int code)> &onExit);
/** At the end of an execve. */
void prepareProgram(Thread &thread);

/** A command's standard output or error. It is a real pipe, which can be reopened, but no data goes through it. */
struct Output {
  Fd readEnd;
  int stream = 0;
  Printer print;
};
/** Null if the file is not a command's output. */
const Output *outputAt(const struct stat &status);
