// See functions.h.
#include "functions.h"

#include <cxxabi.h>

#include "../processor/processor.h"

constexpr size_t tableEntriesMax = 4'000'000;
constexpr size_t nameBytesMax = 256;

string CodeFile::bytesAt(long offset, size_t size) const {
  string bytes(size, 0);
  if (pread(file, bytes.data(), size, offset) < 0) bytes.assign(size, 0);
  return bytes;
}

template <class T>
vector<T> CodeFile::arrayAt(long offset, size_t count) const {
  vector<T> items(count > tableEntriesMax ? 0 : count);
  long size = items.size() * sizeof(T);
  if (pread(file, items.data(), size, offset) != size) items.clear();
  return items;
}

string CodeFile::textAt(long offset) const { return bytesAt(offset, nameBytesMax).c_str(); }

long CodeFile::offsetOf(Address address, unsigned permission) const {
  for (const Elf64_Phdr &segment : segments) {
    bool isInside = segment.p_type == PT_LOAD && address - segment.p_vaddr < segment.p_filesz;
    if (isInside && (segment.p_flags & permission)) return segment.p_offset + (address - segment.p_vaddr);
  }
  return -1;
}

const Elf64_Shdr *CodeFile::sectionEndingIn(const string &suffix) const {
  if (header.e_shstrndx >= sections.size()) return nullptr;
  for (const Elf64_Shdr &section : sections) {
    if (textAt(sections[header.e_shstrndx].sh_offset + section.sh_name).ends_with(suffix)) return &section;
  }
  return nullptr;
}

CodeFile::CodeFile(const string &ownPath, Fd opened) : path(ownPath), file(std::move(opened)) {
  header = valueAt<Elf64_Ehdr>(0);
  if (memcmp(header.e_ident, ELFMAG, SELFMAG) != 0 || header.e_machine != processor.elfMachine) return;
  segments = arrayAt<Elf64_Phdr>(header.e_phoff, header.e_phnum);
  sections = arrayAt<Elf64_Shdr>(header.e_shoff, header.e_shnum);
  if (const Elf64_Shdr *table = sectionEndingIn(".gopclntab")) readGoTable(table->sh_offset);
  auto index = std::ranges::find(segments, unsigned{PT_GNU_EH_FRAME}, &Elf64_Phdr::p_type);
  if (index != segments.end()) readUnwindTable(*index);
  else if (const Elf64_Shdr *records = sectionEndingIn(".eh_frame")) readUnwindRecords(*records);
  std::erase_if(functions, [](long offset) { return offset < 0 || offset % processor.trapInstruction.size() != 0; });
  std::ranges::sort(functions);
  functions.erase(std::unique(functions.begin(), functions.end()), functions.end());
}

bool CodeFile::looksLikeGoCode(const vector<Address> &entries, Address base) const {
  constexpr size_t samples = 64;
  size_t misses = 0;
  for (size_t sample = 0; sample < samples && misses <= samples / 4; sample++) {
    long offset = offsetOf(base + entries[sample * entries.size() / samples]);
    if (offset < 4 || !looksLikeGoFunction(valueAt<uint32_t>(offset - 4), valueAt<uint32_t>(offset))) misses++;
  }
  return misses <= samples / 4;
}

/** The table's layout changed in Go 1.16, and in 1.18 its addresses became offsets of 32 bits. */
void CodeFile::readGoTable(long table) {
  constexpr Address startupCodeBytesMax = 16 << 10;
  constexpr Address functionAlignment = 16;
  auto version = valueAt<uint8_t>(table);
  bool isBefore116 = version == 0xfb;
  bool hasOffsets = version == 0xf0 || version == 0xf1;
  if (!isBefore116 && version != 0xfa && !hasOffsets) return;
  auto field = [&](int number) { return valueAt<uint32_t>(table + number * sizeof(long)); };
  long list = table + (isBefore116 ? 2 * sizeof(long) : field(hasOffsets ? 8 : 7));
  long records = isBefore116 ? table : list;

  // Each item is a pair: the function's address, and the position of its record. That has the name after the address.
  size_t wordsPerValue = hasOffsets ? 1 : 2;
  auto words = arrayAt<uint32_t>(list, 2 * wordsPerValue * field(1));
  vector<Address> entries;
  for (size_t at = 0; at < words.size(); at += 2 * wordsPerValue) entries.push_back(words[at]);
  const Elf64_Shdr *text = sectionEndingIn(".text");
  if (entries.empty() || !text) return;

  // With cgo, the C library's start-up code comes first, and newer tables don't say how long that is.
  Address base = hasOffsets ? text->sh_addr : 0;
  for (Address last = base + startupCodeBytesMax; !looksLikeGoCode(entries, base); base += functionAlignment) {
    if (!hasOffsets || base >= last) return;
  }
  goNames = isBefore116 ? table : table + field(hasOffsets ? 4 : 3);
  for (size_t index = 0; index < entries.size(); index++) {
    functions.push_back(offsetOf(base + entries[index]));
    long nameField = records + words[(2 * index + 1) * wordsPerValue] + wordsPerValue * sizeof(uint32_t);
    names.emplace_hint(names.end(), functions.back(), nameField);
  }
}

void CodeFile::readUnwindTable(const Elf64_Phdr &segment) {
  struct Entry {
    int32_t function;
    int32_t description;
  };
  // Version 1, with a count and entries of 32 bits. Every linker writes this.
  if (bytesAt(segment.p_offset, 4) != "\x01\x1b\x03\x3b") return;
  auto entries = arrayAt<Entry>(segment.p_offset + 12, valueAt<uint32_t>(segment.p_offset + 8));
  if (!std::ranges::is_sorted(entries, {}, &Entry::function)) return;
  for (const Entry &entry : entries) functions.push_back(offsetOf(segment.p_vaddr + entry.function));
}

/** GCC links static programs without that table. A record has its length, 0 if it is no function's, and a distance. */
void CodeFile::readUnwindRecords(const Elf64_Shdr &section) {
  auto words = arrayAt<int32_t>(section.sh_offset, section.sh_size / sizeof(int32_t));
  for (size_t at = 0; at + 2 < words.size() && words[at] > 0 && words[at] % 4 == 0; at += 1 + words[at] / 4) {
    if (words[at + 1] != 0) functions.push_back(offsetOf(section.sh_addr + 4 * (at + 2) + words[at + 2]));
  }
}

void CodeFile::readSymbols() {
  for (const Elf64_Shdr &section : sections) {
    if ((section.sh_type != SHT_SYMTAB && section.sh_type != SHT_DYNSYM) || section.sh_link >= sections.size())
      continue;
    for (const Elf64_Sym &symbol : arrayAt<Elf64_Sym>(section.sh_offset, section.sh_size / sizeof(Elf64_Sym))) {
      if (ELF64_ST_TYPE(symbol.st_info) == STT_FUNC && symbol.st_shndx != SHN_UNDEF)
        names.emplace(offsetOf(symbol.st_value), sections[section.sh_link].sh_offset + symbol.st_name);
    }
  }
}

string CodeFile::nameOf(long function) {
  if (!goNames && !std::exchange(hasReadSymbols, true)) readSymbols();
  auto found = names.find(function);
  if (found == names.end()) return "";
  if (goNames) return textAt(goNames + valueAt<uint32_t>(found->second));
  string name = textAt(found->second);
  if (!name.starts_with("_Z")) return name;
  std::unique_ptr<char, void (*)(void *)> readable(abi::__cxa_demangle(name.c_str(), nullptr, nullptr, nullptr), free);
  return readable ? string(readable.get()).substr(0, nameBytesMax) : name;
}

string CodeFile::describe(long offset) {
  auto next = std::ranges::upper_bound(functions, offset);
  string name = next == functions.begin() ? "" : nameOf(next[-1]);
  if (name.empty()) return formatted("%#lx", offset);
  return offset == next[-1] ? name : name + formatted("+%#lx", offset - next[-1]);
}

/** The first two parts of the main package's path, such as `go.etcd.io/etcd`. Empty if the file doesn't say. */
string CodeFile::readGoProject() const {
  constexpr long pointerField = 24;
  const string label = "path\t";
  const Elf64_Shdr *section = sectionEndingIn(".go.buildinfo");
  if (!section) return "";
  auto follow = [&](long pointer) { return offsetOf(valueAt<Address>(pointer), PF_R); };
  // Since Go 1.18, the section holds the text. Before that, it points to a string's header.
  string info = bytesAt(section->sh_offset, pageBytes);
  if (info.find(label) == string::npos) info = bytesAt(follow(follow(section->sh_offset + pointerField)), pageBytes);
  if (info.find(label) == string::npos) return "";
  string package = info.substr(info.find(label) + label.size());
  package = package.substr(0, package.find('\n'));
  return package == "command-line-arguments" ? "" : package.substr(0, package.find('/', package.find('/') + 1));
}

bool CodeFile::isOwnCode(long offset) {
  if (!goNames) return true;
  if (!goProject) goProject = readGoProject();
  string name = nameOf(offset);
  if (name.starts_with("main.")) return true;
  if (!goProject->empty()) return name.starts_with(*goProject);
  // Only the standard library's paths lack a domain.
  return name.find('/') != string::npos && name.find('.') < name.find('/');
}
