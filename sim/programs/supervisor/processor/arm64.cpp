// See processor.h. This is arm64, where every instruction has 32 bits.
#include <elf.h>
#include <linux/audit.h>
#include <sys/auxv.h>
#include <sys/prctl.h>
#include <sys/uio.h>

#include "../instructions.h"
#include "../program-memory.h"
#include "../setup.h"
#include "../tracer.h"
#include "processor.h"

constexpr int instructionBytes = 4;

/** The instructions are SVC #0 and BRK #0. */
constexpr Processor processor{.name = "aarch64",
                              .elfMachine = EM_AARCH64,
                              .auditArchitecture = AUDIT_ARCH_AARCH64,
                              .callInstruction = {"\x01\x00\x00\xd4", instructionBytes},
                              .trapInstruction = {"\x00\x00\x20\xd4", instructionBytes},
                              .trapCode = TRAP_BRKPT,
                              .bytesPastTrap = 0,
                              .restartsWithLastArgument = true};

constexpr unsigned callRegister = 8;
constexpr unsigned framePointer = 29;
constexpr unsigned linkRegister = 30;
/** As an address, this register is the stack pointer. As a value, it is zero. */
constexpr unsigned stackOrZero = 31;

// Registers

/** Returns the size of the set. */
template <class T>
static size_t transferSet(__ptrace_request request, const Thread &thread, long set, T &value) {
  iovec buffer{&value, sizeof value};
  ptrace(request, thread.realId, set, &buffer);
  return buffer.iov_len;
}

Address Registers::instruction() const { return general.pc; }
Address Registers::stack() const { return general.sp; }
long Registers::result() const { return general.regs[0]; }
void Registers::setInstruction(Address address) { general.pc = address; }
void Registers::setResult(long value) { general.regs[0] = value; }
void Registers::setArguments(const Arguments &values) { std::ranges::copy(values, general.regs); }

Arguments Registers::arguments() const {
  Arguments values{};
  std::copy_n(general.regs, values.size(), values.begin());
  return values;
}

void Registers::rewindCall() {
  constexpr unsigned long branchTypeBits = 3 << 10;
  general.pc -= instructionBytes;
  // At the target of an indirect branch, a program with branch protection may not make a system call.
  general.pstate &= ~branchTypeBits;
  // While the thread is in a call, Linux takes the first argument for a result, which may ask for a restart.
  general.regs[callRegister] = std::exchange(call, noCall);
}

/** At the stops of PTRACE_SYSCALL, Linux shows a mark in x7 and ignores changes to it. Nothing here needs that
 * register. */
Registers registersOf(const Thread &thread) {
  Registers registers;
  int call = 0;
  transferSet(PTRACE_GETREGSET, thread, NT_PRSTATUS, registers.general);
  transferSet(PTRACE_GETREGSET, thread, NT_ARM_SYSTEM_CALL, call);
  registers.call = call;
  return registers;
}

void setRegisters(const Thread &thread, Registers registers) {
  int call = registers.call;
  transferSet(PTRACE_SETREGSET, thread, NT_PRSTATUS, registers.general);
  transferSet(PTRACE_SETREGSET, thread, NT_ARM_SYSTEM_CALL, call);
}

string computationState(const Thread &thread, const Registers &registers, RegisterSet) {
  constexpr unsigned long arithmeticFlags = 0xf0000000;
  user_regs_struct general = registers.general;
  general.pstate &= arithmeticFlags;
  user_fpsimd_struct floats{};
  transferSet(PTRACE_GETREGSET, thread, NT_PRFPREG, floats);
  return bytesOf(general) + bytesOf(floats.vregs);
}

// Instructions

struct Instruction {
  uint32_t bits = 0;

  bool matches(uint32_t mask, uint32_t pattern) const { return (bits & mask) == pattern; }
  bool hasBit(int number) const { return bits >> number & 1; }
  /** The numbers of its registers, which the architecture calls Rt, Rn, Rt2 and Rs. */
  unsigned value() const { return bits & 31; }
  unsigned base() const { return bits >> 5 & 31; }
  unsigned secondValue() const { return bits >> 10 & 31; }
  unsigned status() const { return bits >> 16 & 31; }

  /** SVC and BRK, among others. */
  bool raisesException() const { return matches(0xff000000, 0xd4000000); }
  /** BL, and BLR with or without pointer authentication. */
  bool isCall() const { return matches(0xfc000000, 0x94000000) || matches(0xfeff0000, 0xd63f0000); }
  bool isReturn() const { return matches(0xffff0000, 0xd65f0000); }
  /** For the instructions that access memory. */
  bool loads() const { return hasBit(22); }
  /** LDXR, STXR and their variants: for one register, or for a pair. */
  bool isExclusive() const { return matches(0x3fa00000, 0x08000000) || isExclusivePair(); }
  bool isExclusivePair() const { return matches(0xbfa00000, 0x88200000); }
};

/** Unreadable code is zero, which is an undefined instruction. */
static Instruction nextInstruction(const Thread &thread, const Registers &registers) {
  Instruction instruction;
  tryLoad(thread, registers.instruction(), &instruction.bits, sizeof instruction.bits);
  return instruction;
}

static void skipInstruction(const Thread &thread, Registers registers, unsigned target, uint64_t value) {
  if (target != stackOrZero) registers.general.regs[target] = value;
  registers.general.pc += instructionBytes;
  setRegisters(thread, registers);
}

// What programs can learn without a system call

struct Feature {
  uint64_t type;
  uint64_t bit;
  const char *name;
};

/**
 * Programs see only these. Among the others are the random number generator, the registers that tell cores apart,
 * pointer authentication, and scalable vectors, with which the size of a signal's frame depends on real scheduling.
 */
constexpr Feature shownFeatures[] = {
    {AT_HWCAP, HWCAP_FP, "fp"},         {AT_HWCAP, HWCAP_ASIMD, "asimd"},       {AT_HWCAP, HWCAP_EVTSTRM, "evtstrm"},
    {AT_HWCAP, HWCAP_AES, "aes"},       {AT_HWCAP, HWCAP_PMULL, "pmull"},       {AT_HWCAP, HWCAP_SHA1, "sha1"},
    {AT_HWCAP, HWCAP_SHA2, "sha2"},     {AT_HWCAP, HWCAP_CRC32, "crc32"},       {AT_HWCAP, HWCAP_ATOMICS, "atomics"},
    {AT_HWCAP, HWCAP_FPHP, "fphp"},     {AT_HWCAP, HWCAP_ASIMDHP, "asimdhp"},   {AT_HWCAP, HWCAP_ASIMDRDM, "asimdrdm"},
    {AT_HWCAP, HWCAP_JSCVT, "jscvt"},   {AT_HWCAP, HWCAP_FCMA, "fcma"},         {AT_HWCAP, HWCAP_LRCPC, "lrcpc"},
    {AT_HWCAP, HWCAP_DCPOP, "dcpop"},   {AT_HWCAP, HWCAP_SHA3, "sha3"},         {AT_HWCAP, HWCAP_ASIMDDP, "asimddp"},
    {AT_HWCAP, HWCAP_SHA512, "sha512"}, {AT_HWCAP, HWCAP_ASIMDFHM, "asimdfhm"}, {AT_HWCAP, HWCAP_DIT, "dit"},
    {AT_HWCAP, HWCAP_USCAT, "uscat"},   {AT_HWCAP, HWCAP_ILRCPC, "ilrcpc"},     {AT_HWCAP, HWCAP_FLAGM, "flagm"},
    {AT_HWCAP, HWCAP_SB, "sb"},         {AT_HWCAP2, HWCAP2_FLAGM2, "flagm2"},   {AT_HWCAP2, HWCAP2_FRINT, "frint"},
    {AT_HWCAP2, HWCAP2_I8MM, "i8mm"},   {AT_HWCAP2, HWCAP2_BF16, "bf16"},       {AT_HWCAP2, HWCAP2_BTI, "bti"},
};

static bool canTrapCounter;

void trapInstructions() {
  int setting = 0;
  canTrapCounter = prctl(PR_GET_TSC, &setting) == 0;
  if (!canTrapCounter) kernel::warn("may not repeat, because this CPU can't hide its counter; upgrade to Linux 6.12");
  if (getauxval(AT_HWCAP2) & HWCAP2_RNG)
    kernel::warn("may not repeat, because this CPU can't hide its random number generator");
}

/** Each execve ends the trapping, so `prepareProcessor` begins it. */
bool trapCounter() { return true; }

bool runs64BitProgram(const Thread &thread) {
  user_regs_struct general{};
  return transferSet(PTRACE_GETREGSET, thread, NT_PRSTATUS, general) == sizeof general;
}

void prepareProcessor(Thread &thread) {
  if (canTrapCounter) runCall(thread, SYS_prctl, {PR_SET_TSC, PR_TSC_SIGSEGV});
  // Linux gives each program random keys for signing pointers. Without keys, the signing instructions do nothing.
  long noKeys = 0;
  transferSet(PTRACE_SETREGSET, thread, NT_ARM_PAC_ENABLED_KEYS, noKeys);
}

uint64_t withoutHiddenFeatures(uint64_t type, uint64_t value) {
  // AT_HWCAP3 and AT_HWCAP4 are newer than some systems' headers.
  constexpr uint64_t featureTypes[] = {AT_HWCAP, AT_HWCAP2, 29, 30};
  if (std::ranges::count(featureTypes, type) == 0) return value;
  uint64_t shown = 0;
  for (const Feature &feature : shownFeatures) {
    if (feature.type == type) shown |= feature.bit;
  }
  return value & shown;
}

/** The model of the first real core, with our number of cores. */
string describeCpu() {
  string real = contentsOf("/proc/cpuinfo");
  string core = "BogoMIPS\t: 2000.00\nFeatures\t:";
  for (const Feature &feature : shownFeatures) {
    if (getauxval(feature.type) & feature.bit) core += string(" ") + feature.name;
  }
  core += "\n" + keepLines(real.substr(0, real.find("\n\n")), {"CPU "});
  string text;
  for (int cpu = 0; cpu < setup.cpus; cpu++) text += formatted("processor\t: %d\n", cpu) + core + "\n";
  return text;
}

/** Linux traps the reading of the counter's frequency too. The counter ticks once a nanosecond. */
bool emulateInstruction(Thread &thread) {
  constexpr uint32_t withoutRegister = ~31U;
  // MRS of CNTFRQ_EL0, CNTVCT_EL0 and CNTVCTSS_EL0.
  constexpr uint32_t readFrequency = 0xd53be000;
  constexpr uint32_t readCount = 0xd53be040;
  constexpr uint32_t readCountInOrder = 0xd53be0c0;
  Registers registers = registersOf(thread);
  Instruction next = nextInstruction(thread, registers);
  switch (next.bits & withoutRegister) {
    case readFrequency: skipInstruction(thread, registers, next.value(), second); return true;
    case readCount:
    case readCountInOrder: skipInstruction(thread, registers, next.value(), readCounter()); return true;
    default: return false;
  }
}

// Following a program's code

/** Returns false if the store would fault. */
static bool emulateExclusiveStore(const Thread &thread, const Registers &registers, Instruction store) {
  // The processor ignores the top byte of an address.
  constexpr Address addressBits = (1UL << 56) - 1;
  auto bytesIn = [&](unsigned number) {
    uint64_t value = number == stackOrZero ? 0 : registers.general.regs[number];
    return bytesOf(value).substr(0, 1 << (store.bits >> 30));
  };
  string bytes = bytesIn(store.value()) + (store.isExclusivePair() ? bytesIn(store.secondValue()) : "");
  Address address = store.base() == stackOrZero ? registers.stack() : registers.general.regs[store.base()];
  if (!tryStore(thread, address & addressBits, bytes.data(), bytes.size())) return false;
  skipInstruction(thread, registers, store.status(), 0);
  return true;
}

/**
 * Any stop after an exclusive load makes the exclusive store fail, so a stepped thread would retry for ever. No other
 * thread runs meanwhile, so the store may as well succeed. All up to it counts as one step, which also keeps the
 * breakpoint of a polling loop out of that stretch. A failed comparison skips the store, so it may never come.
 */
static bool stepToExclusiveStore(Thread &thread) {
  constexpr int instructionsMax = 16;
  for (int count = 0; count < instructionsMax; count++) {
    Registers registers = registersOf(thread);
    Instruction next = nextInstruction(thread, registers);
    if (next.isExclusive()) return next.loads() || emulateExclusiveStore(thread, registers, next);
    if (next.raisesException() || next.isCall() || next.isReturn()) break;
    if (!singleStep(thread)) return false;
  }
  return true;
}

bool stepInstruction(Thread &thread) {
  const Registers before = registersOf(thread);
  Instruction next = nextInstruction(thread, before);
  if (next.raisesException() || !singleStep(thread)) return false;
  // For a thread in a system call, the first step only ends that call.
  bool hasLoaded = next.isExclusive() && next.loads() && registersOf(thread).instruction() != before.instruction();
  return !hasLoaded || stepToExclusiveStore(thread);
}

int callDepthChange(const Thread &thread, const Registers &registers) {
  Instruction next = nextInstruction(thread, registers);
  return next.isCall() - next.isReturn();
}

Address returnAddress(const Thread &, const Registers &registers) { return registers.general.regs[linkRegister]; }

bool isBeforeStore(const Thread &thread) {
  Registers registers = registersOf(thread);
  Instruction next = nextInstruction(thread, registers);
  // An exclusive load begins an update. The others are LDADD, SWP and the like, and CAS.
  if (next.isExclusive() || next.matches(0x3f200c00, 0x38200000) || next.matches(0x3fa00000, 0x08a00000)) return true;
  // STR, STP, STR of a whole vector, and STLR.
  bool stores = next.matches(0x3ac00000, 0x38000000) || next.matches(0x3a400000, 0x28000000) ||
                next.matches(0x3ec00000, 0x3c800000) || next.matches(0x3fe00000, 0x08800000);
  bool isInFrame = next.base() == framePointer && registers.general.regs[framePointer] - registers.stack() < chunkBytes;
  return stores && next.base() != stackOrZero && !isInFrame;
}

/** Go fills the gaps between functions with zeros, and most functions begin by loading their stack's limit. */
bool looksLikeGoFunction(uint32_t before, uint32_t first) {
  constexpr uint32_t loadStackLimit = 0xf9400b80;
  return before == 0 || Instruction{first}.matches(~31U, loadStackLimit);
}
