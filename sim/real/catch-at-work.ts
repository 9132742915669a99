// Makes a pause fall into the middle of an action, as it can in the simulator.
//
// A program is idle nearly all the time, and a pause hurts most between a check and the write that follows it. The engine
// takes far too long to hit that gap. So a watcher on the host stops the container's first process just after the
// container begins to compute. Until then it did nothing, as if it had been frozen already.

import { python } from '../../runtime/rig/programs.ts';
import type { RigHost } from '../../runtime/rig/types.ts';

const watcher = `
import glob, os, signal, sys, time

def threads(pid):
    for task in glob.glob(f"/proc/{pid}/task/*"):
        yield task
        for child in open(f"{task}/children").read().split():
            yield from threads(child)

pid, deadline = int(sys.argv[1]), time.monotonic() + 1
tasks = list(threads(pid))
states = [os.open(f"{task}/stat", os.O_RDONLY) for task in tasks]
counters = [os.open(f"{task}/schedstat", os.O_RDONLY) for task in tasks]

def is_running():
    return any(os.pread(file, 512, 0).rpartition(b") ")[2][:1] == b"R" for file in states)

# A thread also counts as running while it waits for a processor, so look at how long and how often each has had one.
def turns():
    return [os.pread(file, 128, 0).split()[::2] for file in counters]

before = turns()
while time.monotonic() < deadline:
    time.sleep(0.0001)
    if turns() != before:
        time.sleep(0.00015)
        if is_running():
            break
        before = turns()
os.kill(pid, signal.SIGSTOP)
`;

/** `pid` is the host's. If the watcher fails, as when a thread ends under it, the pause just begins at once. */
export async function freezeAtWork(
  host: Pick<RigHost, 'run'>,
  pid: number,
  freeze: () => Promise<unknown>,
): Promise<void> {
  await host.run([...python, watcher, String(pid)]);
  try {
    await freeze();
  } finally {
    await host.run(['sh', '-c', 'kill -CONT "$0"', String(pid)]);
  }
}
