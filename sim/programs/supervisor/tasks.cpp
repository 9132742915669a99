// See tasks.h.
#include "tasks.h"

#include "setup.h"

string realProcFile(pid_t realId, const string &name) { return contentsOf(to_string(realId) + "/" + name, realProc); }

unsigned long statusField(const string &status, const string &name, int base) {
  size_t start = status.find("\n" + name + ":");
  if (start == string::npos) return 0;
  size_t end = status.find('\n', start + 1);
  return strtoul(&status[status.rfind('\t', end)], nullptr, base);
}

/** A process has the id of its first thread. */
static std::shared_ptr<Process> addProcess(const Thread &first, const Thread *creator) {
  auto process = std::make_shared<Process>();
  process->id = first.id;
  process->realId = first.realId;
  process->pidfd = Fd(must(syscall(SYS_pidfd_open, first.realId, 0), "open a process"));
  process->startedAt = uptime();
  if (creator) {
    static_cast<Inherited &>(*process) = *creator->process;
    process->parentId = creator->process->id;
  }
  processes[process->id] = process;
  return process;
}

Thread &addThread(pid_t realId, const Thread *creator, bool isNewProcess) {
  if (threads.size() >= setup.threadsMax) {
    giveUp(formatted("has outgrown the simulator's limit of %zu processes and threads", setup.threadsMax));
  }
  auto thread = std::make_shared<Thread>();
  // The last number of NSpid is the id in the container's namespace, which Linux hands out in the order of creation.
  thread->id = statusField(realProcFile(realId, "status"), "NSpid");
  thread->realId = realId;
  if (thread->id == 0) giveUp("can't run, because the simulator could not find its process in /proc");
  thread->affinity = creator ? creator->affinity : cpuMask();
  if (creator) {
    thread->credentials = creator->credentials;
    thread->process = creator->process;
  } else {
    thread->credentials = {
        {setup.uid, setup.uid, setup.uid}, {setup.gid, setup.gid, setup.gid}, setup.groups, setup.capabilities};
    thread->credentials.forbidsNewPrivileges = setup.forbidsNewPrivileges;
  }
  if (isNewProcess) thread->process = addProcess(*thread, creator);
  thread->process->threads.push_back(thread.get());
  threads[thread->id] = thread;
  wake(*thread);
  return *thread;
}

void removeThread(Thread &thread) {
  thread.isDead = true;
  thread.wait = {};
  makeUnready(thread);
  std::erase(thread.process->threads, &thread);
  threads.erase(threads.find(thread.id));
}

Thread *findThread(int id) {
  auto found = threads.find(id);
  return found == threads.end() ? nullptr : found->second.get();
}

void wake(Thread &thread) {
  if (thread.isReady || thread.isDead || thread.awaitsVfork || thread.process->isStopped) return;
  if (now() < thread.heldUntil) return;
  thread.isReady = true;
  readyThreads.push_back(&thread);
}

void wakeFirst(Thread &thread) {
  wake(thread);
  if (thread.isReady) urgentThreads.push_back(&thread);
}

void makeUnready(Thread &thread) {
  if (!std::exchange(thread.isReady, false)) return;
  std::erase(readyThreads, &thread);
  std::erase(urgentThreads, &thread);
}

void completeCall(Thread &thread, long result) {
  thread.attempt.result = result;
  thread.wait = {};
  wake(thread);
}

void spendCpu(Thread &thread, Nanoseconds time) {
  thread.cpuTime += time;
  thread.process->cpuTime += time;
}
