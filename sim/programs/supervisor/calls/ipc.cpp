// See ipc.h.
#include "ipc.h"

#include <sys/msg.h>
#include <sys/sem.h>
#include <sys/shm.h>

#include "clocks.h"

constexpr unsigned semaphoreOperationsMax = 500;

/** Those that wait for a semaphore or a queue try again. */
static long afterIpcChange(long result) {
  for (const auto &[id, thread] : threads) {
    if (thread->wait.isForOtherProcess) wake(*thread);
  }
  return result;
}

static long parkUntilIpcChanges(Thread &thread) {
  thread.wait.isForOtherProcess = true;
  return park(thread);
}

/**
 * Tries the operations with IPC_NOWAIT. They are atomic, so a try that fails has changed nothing and can be repeated.
 */
long operateOnSemaphores(Thread &thread, Address operations, unsigned count, Address timeout) {
  if (count > semaphoreOperationsMax) return -E2BIG;
  Nanoseconds patience = loadTimeout(thread, timeout);
  string withoutWaiting;
  for (sembuf operation : loadArray<sembuf>(thread, operations, count)) {
    if (operation.sem_flg & IPC_NOWAIT) patience = 0;
    operation.sem_flg |= IPC_NOWAIT;
    withoutWaiting += bytesOf(operation);
  }
  StackArgument copy(thread, withoutWaiting);
  long result = runCall(thread, SYS_semop, {argumentsOf(thread)[0], copy.address, count});
  if (result != -EAGAIN) return afterIpcChange(result);
  return hasTimedOut(thread, patience) ? result : parkUntilIpcChanges(thread);
}

long transferMessage(Thread &thread, int flagsIndex, int errorIfWaiting) {
  long flags = argumentsOf(thread)[flagsIndex];
  long result = runOwnCall(thread, flagsIndex, flags | IPC_NOWAIT);
  return result == -errorIfWaiting && !(flags & IPC_NOWAIT) ? parkUntilIpcChanges(thread) : afterIpcChange(result);
}

/** An object belongs to whoever asks, and its real times are hidden. */
static long controlIpc(Thread &thread, int command, Address buffer, std::initializer_list<size_t> timeOffsets) {
  if (command == IPC_SET) return 0;
  long result = afterIpcChange(runOwnCall(thread));
  if (result < 0 || command != IPC_STAT) return result;
  auto owner = load<ipc_perm>(thread, buffer);
  owner.uid = owner.cuid = thread.credentials.user.effective;
  owner.gid = owner.cgid = thread.credentials.group.effective;
  store(thread, buffer, owner);
  for (size_t offset : timeOffsets) {
    if (load<time_t>(thread, buffer + offset) != 0) store(thread, buffer + offset, wallTime() / second);
  }
  return result;
}

long controlSemaphores(Thread &thread, int command, Address buffer) {
  return controlIpc(thread, command, buffer, {offsetof(semid_ds, sem_otime), offsetof(semid_ds, sem_ctime)});
}

long controlQueue(Thread &thread, int command, Address buffer) {
  return controlIpc(thread, command, buffer,
                    {offsetof(msqid_ds, msg_stime), offsetof(msqid_ds, msg_rtime), offsetof(msqid_ds, msg_ctime)});
}

long controlSharedMemory(Thread &thread, int command, Address buffer) {
  return controlIpc(thread, command, buffer,
                    {offsetof(shmid_ds, shm_atime), offsetof(shmid_ds, shm_dtime), offsetof(shmid_ds, shm_ctime)});
}
