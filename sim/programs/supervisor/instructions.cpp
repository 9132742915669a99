// See instructions.h.
#include "instructions.h"

#include "code/loaded-code.h"
#include "files/proc.h"
#include "program-memory.h"
#include "tracer.h"

constexpr size_t loopInstructionsMax = 200;
/** The pause doubles each time, so a loop may wait for a simulated minute, as for a lock around slow syncs. */
constexpr int spinsMax = 12;
/** The seed's own holds are over by then. */
constexpr int spinsBeforePatience = 3;
constexpr Nanoseconds firstSpinPause = 16 * millisecond;

Nanoseconds readCounter() {
  clockPage->now += microsecond;
  clockPage->readings++;
  return uptime();
}

Stepping::Stepping(Thread &stepped) : thread(stepped), blocked(blockedSignals(stepped)) {
  // A fault must not be blocked, or Linux would reset its handler.
  SignalSet faults = 0;
  for (int number : {SIGTRAP, SIGSEGV, SIGBUS, SIGFPE, SIGILL}) faults |= signalBit(number);
  setBlockedSignals(thread, ~faults);
}

Stepping::~Stepping() { setBlockedSignals(thread, blocked); }

bool Stepping::step() { return stepInstruction(thread); }

/** All registers, or nothing where stepping must end. */
static std::optional<string> stateInLoop(const Thread &thread) {
  Registers registers = registersOf(thread);
  if (registers.call >= 0) return {};
  return computationState(thread, registers, RegisterSet::All);
}

/** Covers the writable pages that are in memory. */
static size_t hashMemory(const Thread &thread) {
  constexpr uint64_t presentBit = 1UL << 63;
  Fd pagemap(must(open(formatted("/proc/%d/pagemap", thread.id).c_str(), O_RDONLY | O_CLOEXEC), "read a page table"));
  std::array<uint64_t, 512> entries{};
  string page(memoryPageBytes, 0);
  size_t hash = 0;
  for (const Mapping &mapping : mappingsOf(thread.id)) {
    if (mapping.permissions[1] != 'w') continue;
    for (Address at = mapping.start; at < mapping.end; at += memoryPageBytes) {
      size_t index = (at - mapping.start) / memoryPageBytes % entries.size();
      if (index == 0)
        must(pread(pagemap, &entries, sizeof entries, at / memoryPageBytes * sizeof(uint64_t)), "read a page table");
      if ((entries[index] & presentBit) && tryLoad(thread, at, page.data(), memoryPageBytes))
        hash = 31 * hash + std::hash<string>()(page);
    }
  }
  return hash;
}

/** Steps until its registers recur, and returns that cycle. If it meets the goal first, it returns only that. */
static vector<string> stepThroughLap(Thread &thread, const string &goal = "") {
  vector<string> seen;
  while (seen.size() < loopInstructionsMax) {
    if (!stateInLoop(thread) || !stepInstruction(thread)) break;
    auto state = stateInLoop(thread);
    if (!state) break;
    if (state == goal) return {goal};
    auto earlier = std::ranges::find(seen, *state);
    if (earlier != seen.end()) return vector<string>(earlier, seen.end());
    seen.push_back(*state);
  }
  return {};
}

/** A loop that only waits returns to the same registers and memory. It is left at one point, whenever it was noticed.
 */
static bool stepToFixedPoint(Thread &thread) {
  auto lap = stepThroughLap(thread);
  if (lap.empty()) return false;
  const vector<string> goal{*std::ranges::min_element(lap)};
  if (stepThroughLap(thread, goal[0]) != goal) return false;
  size_t before = hashMemory(thread);
  return stepThroughLap(thread, goal[0]) == goal && hashMemory(thread) == before;
}

/** The run doesn't end before the thread has had its next turn, which may show that the loop is endless. */
static void parkSpinner(Thread &thread, Nanoseconds pause) {
  kernel::notify({"spins", pause / millisecond});
  spendCpu(thread, pause);
  thread.wait.until = now() + pause;
}

[[noreturn]] static void giveUpOnSpinner(const Thread &thread) {
  findLoadedCode(*thread.process);
  string place = describePlace(*thread.process, registersOf(thread).instruction());
  giveUp("computes for ever, in a loop without any system call, at " + place);
}

bool parkIfSpinning(Thread &thread) {
  // Stepping would reset the handler of a blocked SIGTRAP.
  SignalSet blocked = blockedSignals(thread);
  setBlockedSignals(thread, blocked & ~signalBit(SIGTRAP));
  bool isSpinning = stepToFixedPoint(thread);
  setBlockedSignals(thread, blocked);
  if (!isSpinning) return false;
  // It may wait for a thread that is held, however long that takes. One that polls doesn't count.
  auto isHeld = [](const auto &entry) { return entry.second->heldUntil > std::max(now(), entry.second->poll.until); };
  if (auto held = std::ranges::find_if(threads, isHeld); thread.spins >= spinsBeforePatience && held != threads.end()) {
    parkSpinner(thread, held->second->heldUntil + microsecond - now());
    return true;
  }
  bool isAlone = threads.size() == 1 && thread.process->timers.empty();
  if (isAlone || thread.spins == spinsMax) giveUpOnSpinner(thread);
  parkSpinner(thread, firstSpinPause << thread.spins++);
  return true;
}
