// See base.h.
#include "base.h"

#include <cstdarg>

// Newer headers expect this function in the shared library. The libstdc++ of Debian 12 or Ubuntu 22.04 lacks it.
#if _GLIBCXX_RELEASE >= 13
template void std::string::_M_replace_cold(char *, size_t, const char *, size_t, size_t);
#endif

void fail(int code) { throw CallError{code}; }

long orFail(long result) {
  if (result >= 0) return result;
  // A simulated volume reports by itself that it is full. This is the memory that holds the real files.
  if (errno == ENOSPC) giveUp("has outgrown the simulator's limit on files");
  if (errno == EMFILE) giveUp("has more files open than `ulimit -Hn` allows the simulator");
  fail(errno);
}

long must(long result, std::string_view action) {
  if (result < 0) giveUp("can't run, because the simulator could not " + string(action) + ": " + strerror(errno));
  return result;
}

string formatted(const char *pattern, ...) {
  char *text = nullptr;
  va_list arguments;
  va_start(arguments, pattern);
  int size = vasprintf(&text, pattern, arguments);
  va_end(arguments);
  string result(text, must(size, "allocate memory"));
  free(text);
  return result;
}

vector<string> linesOf(const string &text) {
  vector<string> lines;
  for (size_t start = 0; start < text.size();) {
    size_t end = std::min(text.find('\n', start), text.size());
    lines.push_back(text.substr(start, end - start));
    start = end + 1;
  }
  return lines;
}

string keepLines(const string &text, std::initializer_list<const char *> prefixes) {
  string kept;
  for (const string &line : linesOf(text)) {
    if (std::ranges::any_of(prefixes, [&](const char *prefix) { return line.starts_with(prefix); }))
      kept += line + "\n";
  }
  return kept;
}

string contentsOf(const string &path, int folder) {
  Fd file(openat(folder, path.c_str(), O_RDONLY | O_CLOEXEC));
  string contents;
  char buffer[pageBytes];
  for (long count; (count = read(file, buffer, sizeof buffer)) > 0;) contents.append(buffer, count);
  return contents;
}

string linkTarget(const string &path) {
  char buffer[PATH_MAX];
  long count = readlink(path.c_str(), buffer, sizeof buffer);
  return string(buffer, std::max(count, 0L));
}

void writeContents(const string &path, const string &contents) {
  Fd file(must(open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644), "create " + path));
  must(write(file, contents.data(), contents.size()), "write " + path);
}

uint64_t Random::next() {
  state += 0x9e3779b97f4a7c15;
  uint64_t mixed = (state ^ (state >> 30)) * 0xbf58476d1ce4e5b9;
  mixed = (mixed ^ (mixed >> 27)) * 0x94d049bb133111eb;
  return mixed ^ (mixed >> 31);
}

string Random::bytes(size_t count) {
  string result;
  while (result.size() < count) result += bytesOf(next());
  result.resize(count);
  return result;
}
