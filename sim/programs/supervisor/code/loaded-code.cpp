// See loaded-code.h.
#include "loaded-code.h"

#include "../files/proc.h"
#include "../vdso/clock.h"

constexpr size_t codeFilesMax = 1000;

/** The files that some program has changed in its memory. */
static std::set<string> changingPaths;

/** The reason follows the program's name. */
static void reportUnsafe(const string &reason) {
  static std::set<string> reported;
  if (reported.insert(reason).second) kernel::ask({"unsafeCode", reason});
}

static void noteChangingCode(const CodeFile &file) {
  changingPaths.insert(file.path);
  reportUnsafe("changes the code of " + file.path + " in memory");
}

static bool isCodeOfFile(const Mapping &mapping) {
  return mapping.permissions == "r-xp" && mapping.name.starts_with('/');
}

static bool isGeneratedCode(const Mapping &mapping) {
  bool isOfKernel = mapping.start == vdsoAddress || mapping.name.starts_with("[v");
  return mapping.permissions[2] == 'x' && !isOfKernel && !isCodeOfFile(mapping) && mapping.name != "[stack]";
}

/** Null if the file has been removed. */
static CodeFile *openCodeFile(const string &path) {
  static std::map<std::tuple<string, ino_t, long, long>, std::unique_ptr<CodeFile>> files;
  Fd opened(open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  struct stat status {};
  if (fstat(opened, &status) != 0 || !S_ISREG(status.st_mode)) return nullptr;
  std::tuple version{path, status.st_ino, status.st_ctim.tv_sec, status.st_ctim.tv_nsec};
  if (!files.contains(version) && files.size() >= codeFilesMax) return nullptr;
  auto &file = files[version];
  if (!file) file = std::make_unique<CodeFile>(path, std::move(opened));
  return file.get();
}

const LoadedCode *codeAt(const Process &process, Address address) {
  for (const LoadedCode &code : process.code) {
    if (code.start <= address && address < code.end) return &code;
  }
  return nullptr;
}

size_t findLoadedCode(Process &process) {
  size_t known = process.code.size();
  for (const Mapping &mapping : mappingsOf(process.id)) {
    if (isGeneratedCode(mapping)) reportUnsafe("runs generated code");
    if (!isCodeOfFile(mapping) || codeAt(process, mapping.start) || changingPaths.contains(mapping.name)) continue;
    if (CodeFile *file = openCodeFile(mapping.name))
      process.code.push_back({file, mapping.start, mapping.end, mapping.offset});
  }
  return known;
}

std::optional<CodePlace> placeAt(const Process &process, Address address) {
  for (const Mapping &mapping : mappingsOf(process.id)) {
    if (isCodeOfFile(mapping) && mapping.start <= address && address < mapping.end)
      return CodePlace{mapping.name, static_cast<long>(mapping.offset + (address - mapping.start))};
  }
  return {};
}

string describePlace(const Process &process, Address address) {
  if (const LoadedCode *code = codeAt(process, address))
    return code->file->describe(code->offsetOf(address)) + " in " + code->file->path;
  return formatted("%#lx in %s", address, address - vdsoAddress < clockPageOffset ? "the vDSO" : "generated code");
}

/** Unlike the program itself, its tracer may write to code through this file. */
static Fd openMemory(const Process &process) {
  return Fd(openat(realProc, (to_string(process.realId) + "/mem").c_str(), O_RDWR | O_CLOEXEC));
}

static string readMemory(int memory, Address start, size_t size) {
  string bytes(size, 0);
  bytes.resize(std::max(0L, pread(memory, bytes.data(), size, start)));
  return bytes;
}

static void writeMemory(int memory, Address start, const string &bytes) {
  if (pwrite(memory, bytes.data(), bytes.size(), start) < 0)
    reportUnsafe("runs on a kernel that allows no breakpoints");
}

/** Returns whether it has changed anything. */
static bool replaceCode(const Process &process, const LoadedCode &code, const CodePlace &place, bool isSetting) {
  Address address = code.addressOf(place.offset);
  if (code.file->path != place.path || address < code.start || address >= code.end) return false;
  string to(processor.trapInstruction);
  string from = code.file->bytesAt(place.offset, to.size());
  if (!isSetting) std::swap(from, to);
  Fd memory = openMemory(process);
  if (readMemory(memory, address, from.size()) != from) return false;
  writeMemory(memory, address, to);
  return true;
}

void setBreakpoint(const Process &process, LoadedCode &code, const CodePlace &place) {
  if (replaceCode(process, code, place, true)) code.copiedBytes += memoryPageBytes;
}

void clearBreakpoint(const Process &process, const LoadedCode &code, const CodePlace &place) {
  replaceCode(process, code, place, false);
}

void setAllBreakpoints(const Process &process, LoadedCode &code, const std::set<CodePlace> &skipped) {
  const CodeFile &file = *code.file;
  if (file.functions.empty()) return reportUnsafe("runs " + file.path + ", which doesn't list its functions");
  Fd memory = openMemory(process);
  auto next = std::ranges::lower_bound(file.functions, code.offset);
  CodePlace place{file.path};
  for (Address start = code.start; start < code.end && next != file.functions.end(); start += chunkBytes) {
    long offset = code.offsetOf(start);
    string bytes = readMemory(memory, start, std::min<size_t>(chunkBytes, code.end - start));
    if (bytes != file.bytesAt(offset, bytes.size())) return noteChangingCode(file);
    for (; next != file.functions.end() && *next - offset < std::ssize(bytes); ++next) {
      place.offset = *next;
      if (*next >= offset && !skipped.contains(place))
        processor.trapInstruction.copy(&bytes[*next - offset], bytes.size() - (*next - offset));
    }
    writeMemory(memory, start, bytes);
    code.copiedBytes += bytes.size();
  }
}

static void clearAllBreakpoints(const Process &process, const LoadedCode &code) {
  if (code.copiedBytes == 0) return;
  Fd memory = openMemory(process);
  for (Address start = code.start; start < code.end; start += chunkBytes) {
    const string patched = readMemory(memory, start, std::min<size_t>(chunkBytes, code.end - start));
    string bytes = code.file->bytesAt(code.offsetOf(start), patched.size());
    const std::string_view trap = processor.trapInstruction;
    for (size_t at = 0; at + trap.size() <= bytes.size(); at += trap.size()) {
      if (memcmp(&patched[at], trap.data(), trap.size()) != 0) memcpy(&bytes[at], &patched[at], trap.size());
    }
    if (bytes != patched) writeMemory(memory, start, bytes);
  }
}

void releaseCode(Process &process, Address start, size_t length, bool willChange) {
  std::erase_if(process.code, [&](const LoadedCode &code) {
    if (start >= code.end || start + length <= code.start) return false;
    clearAllBreakpoints(process, code);
    if (willChange) noteChangingCode(*code.file);
    return true;
  });
}

long copiedCodeBytes(const Process &process) {
  long bytes = 0;
  for (const LoadedCode &code : process.code) bytes += std::min<long>(code.copiedBytes, code.end - code.start);
  return bytes;
}
