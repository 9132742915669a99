// The only way into a program's memory. A bad pointer fails the program's call with EFAULT.
#pragma once

#include "tasks.h"

bool tryLoad(const Thread &thread, Address from, void *to, size_t size);
bool tryStore(const Thread &thread, Address to, const char *from, size_t size);
/** Refuses more than a chunk with EINVAL, so that no length from a program can exhaust the supervisor's memory. */
string loadBytes(const Thread &thread, Address from, size_t size);
string loadPath(const Thread &thread, Address from);
void storeBytes(const Thread &thread, Address to, const string &bytes);
/** Stores as much as the socklen_t at `sizeAt` allows, and then the full size there. */
void storeSized(const Thread &thread, Address to, Address sizeAt, const string &bytes);

/** Puts the argument of an injected call below the thread's stack, and restores that memory afterwards. */
class StackArgument {
 public:
  StackArgument(const Thread &owner, const string &bytes);
  ~StackArgument();
  const long address;

 private:
  const Thread &thread;
  const string saved;
};

template <class T>
T load(const Thread &thread, Address from) {
  T value{};
  if (!tryLoad(thread, from, &value, sizeof value)) fail(EFAULT);
  return value;
}

template <class T>
void store(const Thread &thread, Address to, const T &value) {
  storeBytes(thread, to, bytesOf(value));
}

template <class T>
void storeIfWanted(const Thread &thread, Address to, const T &value) {
  if (to) store(thread, to, value);
}

template <class T>
vector<T> loadArray(const Thread &thread, Address from, size_t count) {
  if (count > chunkBytes / sizeof(T)) fail(EINVAL);
  vector<T> items(count);
  if (!tryLoad(thread, from, items.data(), count * sizeof(T))) fail(EFAULT);
  return items;
}

template <class T>
void storeArray(const Thread &thread, Address to, const T *items, size_t count) {
  if (count > 0) storeBytes(thread, to, string(reinterpret_cast<const char *>(items), count * sizeof(T)));
}

/** The buffers of one read or write, as a single run of bytes. */
class Buffers {
 public:
  Buffers(Address start, size_t length);
  /** From an array of iovec. */
  Buffers(const Thread &thread, Address array, size_t count);
  size_t size() const { return total; }
  string gather(const Thread &thread, size_t offset, size_t lengthMax) const;
  /** Returns how much fitted. */
  size_t scatter(const Thread &thread, size_t offset, const string &bytes) const;

 private:
  struct Span {
    Address start;
    size_t length;
  };
  void add(Span span);
  vector<Span> slice(size_t offset, size_t length) const;
  vector<Span> spans;
  size_t total = 0;
};
