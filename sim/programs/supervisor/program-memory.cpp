// See program-memory.h.
#include "program-memory.h"

#include <sys/uio.h>

/** Linux shortens any longer read or write. */
constexpr size_t transferBytesMax = 0x7ffff000;

bool tryLoad(const Thread &thread, Address from, void *to, size_t size) {
  iovec local{to, size};
  iovec remote{reinterpret_cast<void *>(from), size};
  return size == 0 || process_vm_readv(thread.realId, &local, 1, &remote, 1, 0) == static_cast<long>(size);
}

bool tryStore(const Thread &thread, Address to, const char *from, size_t size) {
  iovec local{const_cast<char *>(from), size};
  iovec remote{reinterpret_cast<void *>(to), size};
  return size == 0 || process_vm_writev(thread.realId, &local, 1, &remote, 1, 0) == static_cast<long>(size);
}

string loadBytes(const Thread &thread, Address from, size_t size) {
  if (size > chunkBytes) fail(EINVAL);
  string bytes(size, 0);
  if (!tryLoad(thread, from, bytes.data(), size)) fail(EFAULT);
  return bytes;
}

string loadPath(const Thread &thread, Address from) {
  // Aligned pieces never reach into a page beyond the path's end.
  constexpr size_t pieceBytes = 512;
  string path;
  while (path.size() < PATH_MAX) {
    Address next = from + path.size();
    path += loadBytes(thread, next, pieceBytes - next % pieceBytes);
    size_t end = path.find('\0');
    if (end < PATH_MAX) return path.substr(0, end);
  }
  fail(ENAMETOOLONG);
}

void storeBytes(const Thread &thread, Address to, const string &bytes) {
  if (!tryStore(thread, to, bytes.data(), bytes.size())) fail(EFAULT);
}

void storeSized(const Thread &thread, Address to, Address sizeAt, const string &bytes) {
  int room = load<int>(thread, sizeAt);
  if (room < 0) fail(EINVAL);
  storeBytes(thread, to, bytes.substr(0, room));
  store<int>(thread, sizeAt, bytes.size());
}

StackArgument::StackArgument(const Thread &owner, const string &bytes)
    : address(owner.registers.stack() - bytes.size()), thread(owner), saved(loadBytes(owner, address, bytes.size())) {
  storeBytes(thread, address, bytes);
}

StackArgument::~StackArgument() {
  if (!thread.isDead) tryStore(thread, address, saved.data(), saved.size());
}

Buffers::Buffers(Address start, size_t length) { add({start, length}); }

Buffers::Buffers(const Thread &thread, Address array, size_t count) {
  if (count > IOV_MAX) fail(EINVAL);
  for (Span span : loadArray<Span>(thread, array, count)) add(span);
}

void Buffers::add(Span span) {
  if (span.length > SSIZE_MAX) fail(EINVAL);
  span.length = std::min(span.length, transferBytesMax - total);
  total += span.length;
  spans.push_back(span);
}

vector<Buffers::Span> Buffers::slice(size_t offset, size_t length) const {
  vector<Span> parts;
  for (Span span : spans) {
    size_t skipped = std::min(offset, span.length);
    size_t taken = std::min(length, span.length - skipped);
    if (taken > 0) parts.push_back({span.start + skipped, taken});
    offset -= skipped;
    length -= taken;
  }
  return parts;
}

string Buffers::gather(const Thread &thread, size_t offset, size_t lengthMax) const {
  string bytes;
  for (Span part : slice(offset, lengthMax)) bytes += loadBytes(thread, part.start, part.length);
  return bytes;
}

size_t Buffers::scatter(const Thread &thread, size_t offset, const string &bytes) const {
  size_t done = 0;
  for (Span part : slice(offset, bytes.size())) {
    if (!tryStore(thread, part.start, &bytes[done], part.length)) fail(EFAULT);
    done += part.length;
  }
  return done;
}
