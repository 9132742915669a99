// See processor.h. This is x86-64.
#include <asm/prctl.h>
#include <cpuid.h>
#include <elf.h>
#include <linux/audit.h>
#include <sys/prctl.h>

#include "../instructions.h"
#include "../program-memory.h"
#include "../setup.h"
#include "../tracer.h"
#include "processor.h"

constexpr Processor processor{.name = "x86_64",
                              .elfMachine = EM_X86_64,
                              .auditArchitecture = AUDIT_ARCH_X86_64,
                              .callInstruction = "\x0f\x05",
                              .trapInstruction = "\xcc",
                              .trapCode = SI_KERNEL,
                              .bytesPastTrap = 1,
                              .restartsWithLastArgument = false};

constexpr long cyclesPerNanosecond = 2;

/** Many AMD processors can't. */
static bool canTrapCpuid;

Address Registers::instruction() const { return general.rip; }
Address Registers::stack() const { return general.rsp; }
long Registers::result() const { return general.rax; }
void Registers::setInstruction(Address address) { general.rip = address; }
void Registers::setResult(long value) { general.rax = value; }

Arguments Registers::arguments() const {
  return {long(general.rdi), long(general.rsi), long(general.rdx),
          long(general.r10), long(general.r8),  long(general.r9)};
}

void Registers::setArguments(const Arguments &values) {
  general.rdi = values[0];
  general.rsi = values[1];
  general.rdx = values[2];
  general.r10 = values[3];
  general.r8 = values[4];
  general.r9 = values[5];
}

void Registers::rewindCall() {
  general.rip -= processor.callInstruction.size();
  general.rax = std::exchange(call, noCall);
}

Registers registersOf(const Thread &thread) {
  Registers registers;
  ptrace(PTRACE_GETREGS, thread.realId, 0, &registers.general);
  registers.call = registers.general.orig_rax;
  return registers;
}

void setRegisters(const Thread &thread, Registers registers) {
  registers.general.orig_rax = registers.call;
  ptrace(PTRACE_SETREGS, thread.realId, 0, &registers.general);
}

string computationState(const Thread &thread, const Registers &registers, RegisterSet set) {
  constexpr unsigned arithmeticFlags = 0x8d5;
  user_regs_struct general = registers.general;
  general.eflags &= arithmeticFlags;
  user_fpregs_struct floats{};
  ptrace(PTRACE_GETFPREGS, thread.realId, 0, &floats);
  return bytesOf(general) + bytesOf(floats.xmm_space) + (set == RegisterSet::All ? bytesOf(floats.st_space) : "");
}

/** The supervisor takes the programs' settings too, or each switch between them would reprogram the CPU. */
void trapInstructions() {
#ifndef __SANITIZE_ADDRESS__  // The sanitizer's allocator reads the clock.
  must(prctl(PR_SET_TSC, PR_TSC_SIGSEGV), "trap RDTSC");
#endif
  canTrapCpuid = syscall(SYS_arch_prctl, ARCH_SET_CPUID, 0) == 0;
  if (!canTrapCpuid) kernel::warn("may not repeat, because this CPU can't hide its random number generator");
}

bool trapCounter() { return prctl(PR_SET_TSC, PR_TSC_SIGSEGV) == 0; }

bool runs64BitProgram(const Thread &thread) {
  constexpr unsigned codeSegment64 = 0x33;
  return registersOf(thread).general.cs == codeSegment64;
}

void prepareProcessor(Thread &thread) {
  if (canTrapCpuid) runCall(thread, SYS_arch_prctl, {ARCH_SET_CPUID, 0});
}

/** Programs ask CPUID instead. */
uint64_t withoutHiddenFeatures(uint64_t, uint64_t value) { return value; }

/** The real model, with our number of cores, and without the features that CPUID hides too. */
string describeCpu() {
  string real = contentsOf("/proc/cpuinfo");
  string model = keepLines(real.substr(0, real.find("\n\n")), {"vendor_id", "cpu family", "model", "flags"});
  for (std::string_view hidden : {" rdrand", " rdseed", " rdpid"}) {
    if (size_t at = model.find(hidden); at != string::npos) model.erase(at, hidden.size());
  }
  string text;
  for (int cpu = 0; cpu < setup.cpus; cpu++) {
    text += formatted("processor\t: %d\n", cpu) + model + "cpu MHz\t\t: 2000.000\nphysical id\t: 0\n";
    text += formatted("siblings\t: %d\ncore id\t\t: %d\ncpu cores\t: %d\n\n", setup.cpus, cpu, setup.cpus);
  }
  return text;
}

struct CpuidAnswer {
  unsigned eax = 0;
  unsigned ebx = 0;
  unsigned ecx = 0;
  unsigned edx = 0;
};

/** Caches of 32 KB, 32 KB, 1 MB and 8 MB. The real ones differ between the cores of a hybrid CPU. */
constexpr std::array<CpuidAnswer, 4> shownCaches{
    {{0x121, 0x1c0003f, 63}, {0x122, 0x1c0003f, 63}, {0x143, 0x3c0003f, 1023}, {0x163, 0x3c0003f, 8191}}};

/** The same caches, in the older format that is a list of codes. */
constexpr CpuidAnswer shownCacheDescriptors{0x7d302c01, 0xe4};

/** What a program asks CPUID for. */
enum CpuidLeaf : unsigned {
  featuresLeaf = 1,
  cacheDescriptorsLeaf = 2,
  cachesLeaf = 4,
  powerManagementLeaf = 6,
  extendedFeaturesLeaf = 7,
  topologyLeaf = 0xb,
  addressTranslationLeaf = 0x18,
  coreTypeLeaf = 0x1a,
  newerTopologyLeaf = 0x1f,
  amdCoreIdLeaf = 0x8000001e,
  amdTopologyLeaf = 0x80000026,
};
/** The features' EBX has the number of the current core in its top byte. */
constexpr unsigned coreNumberBits = 0xff000000;

/** This CPU, without what tells its cores apart, and without random numbers and transactions. */
static CpuidAnswer askCpu(unsigned leaf, unsigned subleaf) {
  CpuidAnswer answer;
  syscall(SYS_arch_prctl, ARCH_SET_CPUID, 1);
  __cpuid_count(leaf, subleaf, answer.eax, answer.ebx, answer.ecx, answer.edx);
  syscall(SYS_arch_prctl, ARCH_SET_CPUID, 0);
  switch (leaf) {
    case featuresLeaf:
      answer.ebx &= ~coreNumberBits;
      answer.ecx &= ~bit_RDRND;
      break;
    case cacheDescriptorsLeaf: return shownCacheDescriptors;
    case cachesLeaf: return subleaf < shownCaches.size() ? shownCaches[subleaf] : CpuidAnswer{};
    case extendedFeaturesLeaf:
      answer.ebx &= ~(bit_RDSEED | bit_RTM | bit_HLE);
      answer.ecx &= ~(bit_RDPID | bit_WAITPKG);
      break;
    case topologyLeaf:
    case newerTopologyLeaf: answer.edx = 0; break;
    case powerManagementLeaf:
    case addressTranslationLeaf:
    case coreTypeLeaf:
    case amdCoreIdLeaf:
    case amdTopologyLeaf: return {};
  }
  return answer;
}

/**
 * Answers are cached, because asking the CPU takes two system calls, and traps into the hypervisor in a virtual
 * machine.
 */
static void emulateCpuid(user_regs_struct &registers) {
  constexpr size_t answersMax = 1024;
  static std::map<std::pair<unsigned, unsigned>, CpuidAnswer> answers;
  if (answers.size() > answersMax) answers.clear();
  auto [entry, isNew] = answers.try_emplace({registers.rax, registers.rcx});
  if (isNew) entry->second = askCpu(registers.rax, registers.rcx);
  registers.rax = entry->second.eax;
  registers.rbx = entry->second.ebx;
  registers.rcx = entry->second.ecx;
  registers.rdx = entry->second.edx;
}

static void emulateRdtsc(user_regs_struct &registers) {
  uint64_t cycles = cyclesPerNanosecond * readCounter();
  registers.rax = cycles & UINT32_MAX;
  registers.rdx = cycles >> 32;
}

bool emulateInstruction(Thread &thread) {
  Registers all = registersOf(thread);
  user_regs_struct &registers = all.general;
  string code(3, 0);
  tryLoad(thread, registers.rip, code.data(), code.size());
  if (code.starts_with("\x0f\xa2")) {
    emulateCpuid(registers);
    registers.rip += 2;
  } else if (code.starts_with("\x0f\x31")) {
    emulateRdtsc(registers);
    registers.rip += 2;
  } else if (code == "\x0f\x01\xf9") {  // RDTSCP
    emulateRdtsc(registers);
    registers.rcx = 0;
    registers.rip += 3;
  } else {
    return false;
  }
  setRegisters(thread, all);
  return true;
}

static bool canStep(const Thread &thread) {
  // Stepping sets the trap flag. PUSHF would save that, and a later POPF would then raise SIGTRAP. The JVM uses both.
  constexpr uint8_t pushFlags = 0x9c;
  constexpr uint8_t popFlags = 0x9d;
  constexpr uint8_t operandSizePrefix = 0x66;
  constexpr uint8_t breakpoint = 0xcc;
  constexpr uint16_t systemCall = 0x050f;
  uint16_t code = 0;
  tryLoad(thread, registersOf(thread).instruction(), &code, sizeof code);
  uint8_t opcode = (code & 0xff) == operandSizePrefix ? code >> 8 : code;
  return code != systemCall && opcode != pushFlags && opcode != popFlags && opcode != breakpoint;
}

bool stepInstruction(Thread &thread) { return canStep(thread) && singleStep(thread); }

int callDepthChange(const Thread &, const Registers &) { return 0; }

Address returnAddress(const Thread &thread, const Registers &registers) {
  Address address = 0;
  tryLoad(thread, registers.stack(), &address, sizeof address);
  return address;
}

bool isBeforeStore(const Thread &thread) {
  constexpr uint8_t lockPrefix = 0xf0;
  constexpr int stackPointer = 4;
  constexpr int framePointer = 5;
  // MOV, XCHG, ADD, OR, AND and SUB. After 0x0f: MOVUPS, MOVAPS, MOVDQU and MOVQ.
  constexpr std::string_view stores = "\x88\x89\xc6\xc7\x86\x87\x01\x09\x21\x29";
  constexpr std::string_view vectorStores = "\x11\x29\x7f\xd6";
  user_regs_struct registers = registersOf(thread).general;
  std::array<uint8_t, 8> code{};
  tryLoad(thread, registers.rip, code.data(), code.size());
  if (code[0] == lockPrefix) return true;
  size_t at = code[0] == 0x66 || code[0] == 0xf2 || code[0] == 0xf3;
  bool hasHighBase = (code[at] & 0xf0) == 0x40 && (code[at++] & 1);
  bool isVector = code[at] == 0x0f;
  at += isVector;
  if ((isVector ? vectorStores : stores).find(code[at]) == string::npos) return false;
  int mode = code[at + 1] >> 6;
  int base = (code[at + 1] & 7) == stackPointer ? code[at + 2] & 7 : code[at + 1] & 7;
  if (mode == 3 || hasHighBase) return mode != 3;
  bool isInFrame = base == framePointer && mode != 0 && registers.rbp - registers.rsp < chunkBytes;
  return base != stackPointer && !isInFrame;
}

/** Go fills the gaps between functions with INT3. */
bool looksLikeGoFunction(uint32_t before, uint32_t) { return before >> 24 == 0xcc; }
