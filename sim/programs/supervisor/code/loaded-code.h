// The executables and libraries that a process has loaded, and the breakpoints in them.
//
// A breakpoint is a trap instruction, written over the start of another. It goes only into private mappings of files,
// so Linux copies the page, and the file never changes. Nothing records where breakpoints are: the file has the true
// bytes.
#pragma once

#include "../tasks.h"
#include "functions.h"

/** Adds the process's new mappings to its `code`, and returns how many there were before. */
size_t findLoadedCode(Process &process);
/** Null if the address isn't in a known file. */
const LoadedCode *codeAt(const Process &process, Address address);
/** Also for a file that the process isn't known to have loaded. Nothing for generated code. */
std::optional<CodePlace> placeAt(const Process &process, Address address);
/** Such as `deposit+0x7 in /app/bank`. */
string describePlace(const Process &process, Address address);

/** These do nothing if the mapping lacks the place. */
void setBreakpoint(const Process &process, LoadedCode &code, const CodePlace &place);
void clearBreakpoint(const Process &process, const LoadedCode &code, const CodePlace &place);
/** For a mapping without breakpoints. Sets one at each function that isn't among `skipped`. */
void setAllBreakpoints(const Process &process, LoadedCode &code, const std::set<CodePlace> &skipped);

/** Call it before a program unmaps this memory, or makes it writable. It removes the breakpoints that would be hit. */
void releaseCode(Process &process, Address start, size_t length, bool willChange);
/** What the process's breakpoints may have added to its memory. */
long copiedCodeBytes(const Process &process);
