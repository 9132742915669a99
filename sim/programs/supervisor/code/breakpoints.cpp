// See breakpoints.h.
#include "breakpoints.h"

#include "../instructions.h"
#include "../program-memory.h"
#include "../setup.h"
#include "../tracer.h"
#include "polling-loops.h"

/** Code can be mapped without a stop. So a process is also searched for it whenever its age has doubled. */
constexpr Nanoseconds searchIntervalMin = 10 * millisecond;
constexpr Nanoseconds searchIntervalMax = 5 * second;
constexpr int stepsToStoreMax = 64;

static bool maySurvey;
static bool hasBeenAskedToBreak;
static std::set<CodePlace> wantedPlaces;
static std::set<CodePlace> reachedPlaces;

void allowSurveys() {
  maySurvey = true;
  for (const auto &[id, process] : processes) {
    releaseCode(*process, 0, ULONG_MAX, false);
    process->codeSearchAt = 0;
  }
}

static bool startsFunction(const LoadedCode &code, const CodePlace &place) {
  return code.file->path == place.path && std::ranges::binary_search(code.file->functions, place.offset);
}

void breakAt(const CodePlace &place) {
  hasBeenAskedToBreak = true;
  wantedPlaces.insert(place);
  for (const auto &[id, process] : processes) {
    for (LoadedCode &code : process->code) {
      if (startsFunction(code, place)) setBreakpoint(*process, code, place);
    }
  }
}

/** If a thread that hits a breakpoint blocks or ignores SIGTRAP, Linux unblocks that signal, and resets its action. */
static void keepTrapAction(Thread &thread) {
  const SignalAction &action = thread.process->trapAction;
  if (action.handler == SIG_DFL) return;
  if (statusField(realProcFile(thread.realId, "status"), "SigCgt", 16) & signalBit(SIGTRAP)) return;
  runCallsBetweenInstructions(thread, [&] {
    StackArgument memory(thread, bytesOf(action));
    runCall(thread, SYS_rt_sigaction, {SIGTRAP, memory.address, 0, sizeof action.mask});
  });
  if (!action.ignores()) setBlockedSignals(thread, blockedSignals(thread) | signalBit(SIGTRAP));
}

static void searchForNewCode(Thread &thread) {
  Process &process = *thread.process;
  bool isWanted = process.canRace() && (maySurvey || hasBeenAskedToBreak);
  bool needsAll = isWanted || (canPoll(process) && !setup.pollingPlaces.empty());
  bool isBehind = needsAll && std::ranges::any_of(process.code, &LoadedCode::isOnlyTimed);
  if ((!needsAll && setup.timedPlaces.empty()) || (now() < process.codeSearchAt && !isBehind)) return;
  if (process.auxiliaryVector.empty() || process.vforkParentId) return;
  process.codeSearchAt = now() + std::clamp(uptime() - process.startedAt, searchIntervalMin, searchIntervalMax);
  size_t known = findLoadedCode(process);
  for (size_t index = isBehind ? 0 : known; index < process.code.size(); index++) {
    LoadedCode &code = process.code[index];
    if (index < known && !code.isOnlyTimed) continue;
    code.isOnlyTimed = !needsAll;
    if (!needsAll) {
      for (const CodePlace &place : setup.timedPlaces) setBreakpoint(process, code, place);
      continue;
    }
    if (isWanted && maySurvey && kernel::ask({"surveys", code.file->path}).integer())
      setAllBreakpoints(process, code, reachedPlaces);
    for (const CodePlace &place : wantedPlaces) {
      if (startsFunction(code, place)) setBreakpoint(process, code, place);
    }
    for (const CodePlace &place : setup.pollingPlaces) setBreakpoint(process, code, place);
  }
}

void updateBreakpoints(Thread &thread) {
  searchForNewCode(thread);
  // A library may time its loop as soon as it is loaded.
  const Arguments arguments = argumentsOf(thread);
  bool loadsCode = thread.registers.call == SYS_mmap && (arguments[2] & PROT_EXEC) && (arguments[3] & MAP_PRIVATE);
  if (loadsCode && !setup.timedPlaces.empty()) thread.process->codeSearchAt = 0;
}

/** Nothing if there is no breakpoint, or only one of the program's own. */
static std::optional<CodePlace> breakpointAt(const Thread &thread, Address address) {
  const LoadedCode *code = codeAt(*thread.process, address);
  string bytes(processor.trapInstruction.size(), 0);
  if (!code || !tryLoad(thread, address, bytes.data(), bytes.size()) || bytes != processor.trapInstruction) return {};
  CodePlace place{code->file->path, code->offsetOf(address)};
  if (code->file->bytesAt(place.offset, bytes.size()) == bytes) return {};
  return place;
}

/** Removes the breakpoint from all processes. Returns the kernel's answer: a hold, or nothing. */
static Value reach(const Thread &thread, Address address, const CodePlace &place, bool mayHold) {
  for (const auto &[id, process] : processes) {
    for (const LoadedCode &code : process->code) clearBreakpoint(*process, code, place);
  }
  wantedPlaces.erase(place);
  reachedPlaces.insert(place);
  CodeFile &file = *codeAt(*thread.process, address)->file;
  return kernel::ask({"reached", place.path, place.offset, file.isOwnCode(place.offset), mayHold});
}

void skipBreakpoint(Thread &thread) {
  if (thread.process->code.empty()) return;
  Address address = registersOf(thread).instruction();
  auto place = breakpointAt(thread, address);
  if (place && !isPollingPlace(*place)) reach(thread, address, *place, false);
}

/** Takes the thread into the function, as far as the next system call at most. */
static void advance(Thread &thread, int steps, bool seeksStore) {
  // Each step would reset that action.
  if (thread.process->trapAction.ignores()) return;
  Stepping stepping(thread);
  for (int done = 0; done < steps + (seeksStore ? stepsToStoreMax : 0); done++) {
    skipBreakpoint(thread);
    if ((done >= steps && isBeforeStore(thread)) || !stepping.step()) return;
  }
}

/** `caller` is the return address of the function with the breakpoint. It tells more than a place in a library. */
static void hold(Thread &thread, long number, Nanoseconds length, Address caller) {
  const Process &process = *thread.process;
  string origin = codeAt(process, caller) ? describePlace(process, caller) : "";
  kernel::notify({"held", number, thread.id, describePlace(process, registersOf(thread).instruction()), origin});
  thread.heldUntil = now() + length;
  thread.wait.until = thread.heldUntil;
}

Trap handleTrap(Thread &thread) {
  auto registers = registersOf(thread);
  Address address = registers.instruction() - processor.bytesPastTrap;
  registers.setInstruction(address);
  auto place = breakpointAt(thread, address);
  siginfo_t info{};
  ptrace(PTRACE_GETSIGINFO, thread.realId, 0, &info);
  if (!place || info.si_code != processor.trapCode) {
    SignalAction &action = thread.process->trapAction;
    if ((action.flags & SA_RESETHAND) && !action.ignores()) action = {};
    return Trap::OfProgram;
  }
  setRegisters(thread, registers);
  keepTrapAction(thread);
  if (isPollingPlace(*place)) return passPollingPlace(thread, *place) ? Trap::Passed : Trap::Waits;
  Value answer = reach(thread, address, *place, true);
  if (answer.tag == Value::Nothing) return Trap::Passed;
  Address caller = returnAddress(thread, registers);
  advance(thread, answer[2].integer(), answer[3].integer());
  hold(thread, answer[0].integer(), answer[1].number * millisecond, caller);
  return Trap::Waits;
}
