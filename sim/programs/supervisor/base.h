// The vocabulary of the whole supervisor: units, owned descriptors and the two kinds of failure.
#pragma once

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <climits>
#include <cstdint>
#include <cstring>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

using std::string;
using std::to_string;
using std::vector;

/** In a program's memory. Only program-memory.h can follow it. */
using Address = unsigned long;

/** A position in a file of code, which is the same in every process and every run. */
struct CodePlace {
  string path;
  long offset = 0;
  auto operator<=>(const CodePlace &) const = default;
};

using Nanoseconds = long;
constexpr Nanoseconds microsecond = 1000;
constexpr Nanoseconds millisecond = 1000 * microsecond;
constexpr Nanoseconds second = 1000 * millisecond;
constexpr Nanoseconds clockTick = 10 * millisecond;
/** Small enough that adding two times can't overflow. */
constexpr Nanoseconds never = LONG_MAX / 2;

/** The unit in which files are stored and compared, on any computer. It divides the size of a page of memory. */
constexpr long pageBytes = 4096;
inline const long memoryPageBytes = getpagesize();
/** Larger reads and writes are made in pieces. */
constexpr size_t chunkBytes = 512 * 1024;

class Fd {
 public:
  explicit Fd(int owned = -1) : number(owned) {}
  Fd(Fd &&other) noexcept : number(std::exchange(other.number, -1)) {}
  Fd &operator=(Fd &&other) noexcept {
    std::swap(number, other.number);
    return *this;
  }
  ~Fd() {
    if (number >= 0) close(number);
  }
  operator int() const { return number; }

 private:
  int number;
};

/** Thrown to fail the program's system call. */
struct CallError {
  int code;
};
[[noreturn]] void fail(int code);
/** Passes the error of the supervisor's own system call on to the program. */
long orFail(long result);

/** Ends the run, through no fault of the program. The reason follows the pod's name. */
[[noreturn]] void giveUp(const string &reason);
/** Gives up if the supervisor's own system call has failed. The action follows "could not". */
long must(long result, std::string_view action);

[[gnu::format(printf, 1, 2)]] string formatted(const char *pattern, ...);
vector<string> linesOf(const string &text);
string keepLines(const string &text, std::initializer_list<const char *> prefixes);
/** These two return an empty string on failure. */
string contentsOf(const string &path, int folder = AT_FDCWD);
string linkTarget(const string &path);
void writeContents(const string &path, const string &contents);

template <class T>
string bytesOf(const T &value) {
  return string(reinterpret_cast<const char *>(&value), sizeof value);
}

/** Missing bytes are zero. */
template <class T>
T fromBytes(const string &bytes) {
  T value{};
  memcpy(&value, bytes.data(), std::min(bytes.size(), sizeof value));
  return value;
}

/** SplitMix64. */
struct Random {
  uint64_t state = 0;
  uint64_t next();
  string bytes(size_t count);
};
/** Separate, so that asking for random bytes doesn't change which thread runs next. */
inline Random scheduleRandom;
inline Random dataRandom;
